package gate

import (
	"strings"
	"testing"
)

// withSystemctl leaves one program in PATH, a systemctl that runs a script.
func withSystemctl(t *testing.T, script string) {
	t.Setenv("COREBOX_ROOT", t.TempDir()) // which has no socket of systemd
	t.Setenv("PATH", tree(t, map[string]string{"systemctl": "#!/bin/sh\n" + script}))
}

func TestWhichUnitsHaveToRun(t *testing.T) {
	const wanted = " WantedBy=" + multiUser
	for properties, want := range map[string]struct{ fails, off bool }{
		"ActiveState=active" + wanted: {},
		"ActiveState=active":          {},
		failed + wanted:               {fails: true},
		failed + " Id=boxd.service":   {fails: true},
		neverRan:                      {off: true},
		masked + wanted:               {off: true},
		notFound + wanted:             {off: true},
		skipped + wanted:              {off: true},
	} {
		if !strings.Contains(properties, "Id=") {
			properties += " Id=a.service"
		}
		withSystemctl(t, `printf '%s\n' `+properties)
		err, off := Running(t.Context(), "a.service"), Off(t.Context(), "a.service")
		if (err != nil) != want.fails || off != want.off {
			t.Errorf("%s: off %t, %v", properties, off, err)
		}
	}
}

func TestSilentSystemdProvesNothing(t *testing.T) {
	withSystemctl(t, "echo no bus >&2; exit 1")
	if err := Running(t.Context(), "a.service"); err == nil || !strings.Contains(err.Error(), "no bus") {
		t.Errorf("got %v", err)
	}
	if Off(t.Context(), "a.service") {
		t.Error("the unit counts as off")
	}
}
