// Package signame turns the names of signals into numbers and back, as people type them
// for kill, timeout and trap.
package signame

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Names returns the names of signals 1 to 31, in their order.
func Names() []string {
	return strings.Fields("HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT " +
		"CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH POLL PWR SYS")
}

// The real-time signals that the C library leaves to programs.
const firstRealTime, lastRealTime = 34, 64

// Name returns the name of a signal without SIG, or its number when it has none.
func Name(signal syscall.Signal) string {
	n, names := int(signal), Names()
	switch {
	case n >= 1 && n <= len(names):
		return names[n-1]
	case n == firstRealTime:
		return "RTMIN"
	case n > firstRealTime && n <= lastRealTime:
		return fmt.Sprintf("RTMIN+%d", n-firstRealTime)
	}
	return strconv.Itoa(n)
}

// Parse reads a name with or without SIG, in capitals or not, or a number. 0 is a signal
// that does nothing: it asks whether a process is there.
func Parse(text string) (syscall.Signal, error) {
	unknown := fmt.Errorf("unknown signal %s; 'kill -l' lists them", text)
	if n, err := strconv.Atoi(text); err == nil {
		if n < 0 || n > lastRealTime {
			return 0, unknown
		}
		return syscall.Signal(n), nil
	}
	name := strings.TrimPrefix(strings.ToUpper(text), "SIG")
	if i := slices.Index(Names(), name); i >= 0 {
		return syscall.Signal(i + 1), nil
	}
	switch name {
	case "EXIT":
		return 0, nil
	case "IOT":
		return syscall.SIGABRT, nil
	case "CLD":
		return syscall.SIGCHLD, nil
	case "IO":
		return syscall.SIGIO, nil
	}
	base, offset := 0, ""
	if rest, ok := strings.CutPrefix(name, "RTMIN"); ok {
		base, offset = firstRealTime, rest
	} else if rest, ok := strings.CutPrefix(name, "RTMAX"); ok {
		base, offset = lastRealTime, rest
	}
	n, err := strconv.Atoi("0" + strings.TrimLeft(offset, "+-"))
	if strings.HasPrefix(offset, "-") {
		n = -n
	}
	if base == 0 || err != nil || base+n < firstRealTime || base+n > lastRealTime {
		return 0, unknown
	}
	return syscall.Signal(base + n), nil
}

// TakeOption finds a signal given as an option of its own, like -9 or -HUP, and returns
// the arguments without it. found is "" when there is none. Options end at "--".
func TakeOption(args []string) (found string, rest []string) {
	for i, arg := range args {
		if arg == "--" {
			break
		}
		name, isOption := strings.CutPrefix(arg, "-")
		if !isOption || name == "" {
			continue
		}
		if _, err := Parse(name); err == nil {
			return name, slices.Delete(slices.Clone(args), i, i+1)
		}
	}
	return "", args
}
