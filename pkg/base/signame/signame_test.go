package signame

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]syscall.Signal{
		"TERM": 15, "SIGKILL": 9, "hup": 1, "9": 9, "0": 0, "EXIT": 0, "IO": 29, "poll": 29, "SYS": 31,
		"RTMIN": 34, "RTMIN+3": 37, "SIGRTMAX": 64, "RTMAX-1": 63,
	} {
		if got, err := Parse(text); err != nil || got != want {
			t.Errorf("Parse(%s) = %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "NOSUCH", "-1", "65", "RTMIN+31", "RTMAX+1", "RTMIN-1", "RTMINx", "SIG"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("Parse(%q) = %d, want an error", text, got)
		}
	}
}

func TestNameIsParsed(t *testing.T) {
	for n := syscall.Signal(1); n <= lastRealTime; n++ {
		if got, err := Parse(Name(n)); err != nil || got != n {
			t.Errorf("signal %d is called %s, which is %d, %v", n, Name(n), got, err)
		}
	}
}

func TestTakeOption(t *testing.T) {
	for args, want := range map[string]string{
		"-9 1":       "9 [1]",
		"-f -HUP sh": "HUP [-f sh]",
		"-s TERM 1":  " [-s TERM 1]",
		"-- -9":      " [-- -9]",
		"-9 -15":     "9 [-15]",
		"- x":        " [- x]",
	} {
		found, rest := TakeOption(strings.Fields(args))
		if got := fmt.Sprint(found, " ", rest); got != want {
			t.Errorf("TakeOption(%s) = %s, want %s", args, got, want)
		}
	}
}
