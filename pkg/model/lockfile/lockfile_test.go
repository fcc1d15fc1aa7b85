package lockfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"UNITS=a.service": "{app [a.service] [] 15s}",
		"# both\r\nUNITS=\"a.service b@1.timer\"\r\nADDRESS=10.0.0.9 fd00::9\r\nTTL=1m": "{app [a.service b@1.timer] [10.0.0.9 fd00::9] 1m0s}",
		"":                                           "UNITS is missing",
		"UNIT=a.service":                             `unknown setting "UNIT"`,
		"UNITS=a":                                    "does not end in .service",
		"UNITS=a.container":                          "such as a.service",
		"UNITS=a@.service":                           "name an instance",
		"UNITS=../a.service":                         "not the name of a unit",
		"UNITS=a*b.service":                          "not the name of a unit",
		"UNITS=-a.service":                           "not the name of a unit",
		"UNITS=noded.service":                        "has to run on every node",
		"UNITS=a.service a.service":                  "listed twice",
		"UNITS=a.service\nADDRESS=10.0.0.9/24":       "without a prefix length",
		"UNITS=a.service\nADDRESS=127.0.0.2":         "cannot be a host's address",
		"UNITS=a.service\nADDRESS=fd00::9%eth0":      "cannot be a host's address",
		"UNITS=a.service\nADDRESS=10.0.0.9 10.0.0.9": "listed twice",
		"UNITS=a.service\nTTL=5s":                    "from 6s to 10m",
		"UNITS=a.service\nTTL=6.5s":                  "whole number",
	} {
		lock, err := Parse(Dir+"/app.lock", text)
		got := fmt.Sprint(lock)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
	for _, name := range []string{"", "App", "a_b", "-a", "a/b", strings.Repeat("a", 63)} {
		if CheckName(name) == nil {
			t.Errorf("accepted the name %q", name)
		}
	}
}

func TestATimerGuardsItsService(t *testing.T) {
	timer, service := Lock{Name: "a", Units: []string{"job.timer"}}, Lock{Name: "b", Units: []string{"job.service"}}
	if got := fmt.Sprint(timer.Guarded()); got != "[job.timer job.service]" {
		t.Errorf("got %s", got)
	}
	if service.Conflict(timer) == nil {
		t.Error("two locks may share job.service")
	}
}

// A unit's name becomes a path of the generator, and a word for systemctl.
func FuzzParse(f *testing.F) {
	f.Add("UNITS=a.service b@1.timer\nADDRESS=10.0.0.9 fd00::9\nTTL=1m")
	f.Fuzz(func(t *testing.T, text string) {
		lock, _ := Parse("app.lock", text) // an invalid one has no units
		for _, unit := range lock.Guarded() {
			if strings.ContainsAny(unit, "/*?[% \n") || unit[0] == '-' {
				t.Errorf("accepted the unit %q", unit)
			}
		}
	})
}
