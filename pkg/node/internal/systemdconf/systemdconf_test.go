package systemdconf

import (
	"slices"
	"strings"
	"testing"
)

// The messages are tested with whole configs, in package provision.

func TestParse(t *testing.T) {
	got := Parse([]byte("\ufeffa=1\r\n[S]\n; c\n b = 2 \\\n# c\n 3\nc=\\\\\nd\ne=\\"))
	want := Settings{{"", "a", "1", 1}, {"S", "b", "2   3", 4}, {"S", "c", `\\`, 7}, {"S", "", "d", 8}, {"S", "e", "", 9}}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}

// The verdicts are those of `systemd-analyze calendar` and `systemd-analyze timespan`.
func TestTimes(t *testing.T) {
	for _, test := range []struct{ key, valid, invalid string }{
		{
			"OnCalendar",
			"daily|Weekly UTC|*:0/15|03:00|Mon|Sat,Sun 04:00|Mon..Fri *-*-* 09:00:00 Europe/Berlin|*-*-1|*-02~03|2030-1-1 0:0:0.5|@1900000000|Wed, 17:48|semi-annually",
			"0 3 * * *|@daily|every day|3am|daily 03:00|5min|03:00 Mon,Tue|*/5 * * * *",
		},
		{"OnBootSec", "0|90|1.5h|5 min|1h30m|2 days 1s|infinity|100ms", "5mins|soon|1:30|-1|5 secs"},
	} {
		for want, values := range map[bool]string{true: test.valid, false: test.invalid} {
			for value := range strings.SplitSeq(values, "|") {
				if problem := checkValue(Manager, Setting{Section: "Timer", Key: test.key, Value: value}); (problem == "") != want {
					t.Errorf("%s=%s: %q", test.key, value, problem)
				}
			}
		}
	}
}

func FuzzCheck(f *testing.F) {
	f.Add("[Service]\nExecStart=-'/a b' \\\n \"c\\\"\nRestart=x #\n[Timer]\nOnCalendar=Mon 1:2\n[\n=\nExecStop=-")
	f.Add(strings.Repeat("[Unit]\na=b\n", 2*MaxProblems))
	f.Fuzz(func(t *testing.T, text string) {
		list := Parse([]byte(text))
		Unloadable("a.service", list)
		for program := range directives() {
			if problems := Check(program, list, nil); len(problems) > MaxProblems {
				t.Errorf("%d problems", len(problems))
			}
		}
	})
}
