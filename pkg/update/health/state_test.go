package health

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestState(t *testing.T) {
	for name, test := range map[string]struct {
		state         State
		damaged, full string
	}{
		"no STATE":       {},
		"healthy":        {state: State{size: 2000 << 20, free: 100 << 20, inodes: 2000, freeInodes: 100}},
		"errors":         {state: State{errors: 1, unwritable: unix.EROFS}, damaged: "has file system errors"},
		"read-only":      {state: State{unwritable: unix.EROFS}, damaged: "cannot be written to: read-only file system"},
		"little space":   {state: State{size: 2000 << 20, free: 99 << 20}, full: "99 of 2000 MiB"},
		"few inodes":     {state: State{inodes: 2000, freeInodes: 99}, full: "99 of 2000 inodes"},
		"large":          {state: State{size: 4 << 40, free: 5 << 30}},
		"large and full": {state: State{size: 4 << 40, free: 4 << 30}, full: "4096 of 4194304 MiB"},
	} {
		expect := func(err error, want string) {
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", name, err, want)
			}
		}
		expect(test.state.Damaged(), test.damaged)
		expect(test.state.Full(), test.full)
	}
}

func TestAdvisory(t *testing.T) {
	advisory := parse("a", "# advisory\n# It is full.\nfalse\n")
	if !advisory.Advisory || advisory.Reason != "It is full." {
		t.Errorf("%+v", advisory)
	}
	binding := Binding([]Check{advisory, parse("b", "# Not advisory.\nfalse\n")})
	if len(binding) != 1 || binding[0].Name != "b" {
		t.Errorf("the binding checks are %+v", binding)
	}
}

// A new version may be the reason that STATE is not mounted, but not that it is full or damaged.
func TestImageChecks(t *testing.T) {
	checks, err := Load([]string{"../../../rootfs/usr/lib/corebox/health.d"})
	if err != nil {
		t.Fatal(err)
	}
	for name, advisory := range map[string]bool{"10-state": false, "11-state-errors": true, "12-state-space": true, "15-mounts": true, "28-boxd": true} {
		if !slices.ContainsFunc(checks, func(c Check) bool { return c.Name == name && c.Advisory == advisory }) {
			t.Errorf("there is no check %s with Advisory=%v", name, advisory)
		}
	}
}

func TestLoadKeepsWhatItCanRead(t *testing.T) {
	unreadable := t.TempDir()
	if err := os.Symlink("nowhere", filepath.Join(unreadable, "own")); err != nil {
		t.Fatal(err)
	}
	checks, err := Load([]string{"../../../rootfs/usr/lib/corebox/health.d", unreadable})
	if err == nil || len(checks) == 0 {
		t.Errorf("%d checks, %v", len(checks), err)
	}
}
