package debian

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/debiantest"
)

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}
}

func TestEitherMirrorKeepsBothArchives(t *testing.T) {
	need.Long(t)
	need.Programs(t, "apt-get")
	for _, variable := range []string{"COREBOX_DEBIAN_MIRROR", "COREBOX_DEBIAN_SECURITY_MIRROR"} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv(variable, "http://mirror.example/debian")
			list, err := sources()
			if err != nil {
				t.Fatal(err)
			}
			for _, want := range []string{"mirror.example", " " + Suite + " main", " " + Suite + "-security main"} {
				if !strings.Contains(list, want) {
					t.Errorf("no %q in\n%s", want, list)
				}
			}
		})
	}
}

func TestRelock(t *testing.T) {
	need.Programs(t, "apt-get")
	mirror := debiantest.New(t)
	mirror.Add(debiantest.Main, "libssl", "3.9", "")
	mirror.Add(debiantest.Main, "linux-image-6.1-amd64", "6.1-1", "")
	mirror.Add(debiantest.Main, "linux-image-amd64", "6.1-1", "linux-image-6.1-amd64 (= 6.1-1)")
	dir := t.TempDir()
	file := filepath.Join(dir, "packages.lock")
	// relock returns the report and the pinned versions.
	relock := func(names ...string) (string, error) {
		var report strings.Builder
		relockErr := NewArchive(dir).Relock(file, "", append(names, "libssl", "linux-image-amd64"), &report)
		lock, err := ReadLock(file)
		if err != nil {
			t.Fatal(relockErr, err)
		}
		for _, p := range lock {
			report.WriteString("[" + p.Version + "]")
		}
		return report.String(), relockErr
	}
	succeeds := func(want string) {
		t.Helper()
		if got, err := relock(); err != nil || got != want {
			t.Fatalf("got %q, %v; want %q", got, err, want)
		}
	}
	refuses := func(want string, names ...string) {
		t.Helper()
		got, err := relock(names...)
		wantError(t, err, want)
		if !strings.HasSuffix(got, "[3.10][6.2-1]") {
			t.Fatalf("a refusal changed the lock: %s", got)
		}
	}
	succeeds("[3.9][6.1-1]")

	mirror.Add(debiantest.Updates, "libssl", "3.10", "")
	mirror.Add(debiantest.Security, "linux-image-6.2-amd64", "6.2-1", "")
	mirror.Add(debiantest.Security, "linux-image-amd64", "6.2-1", "linux-image-6.2-amd64 (= 6.2-1)")
	succeeds("libssl 3.9 -> 3.10\nlinux-image-amd64 6.1-1 -> 6.2-1 (security)\n[3.10][6.2-1]")
	refuses("cannot find the package misspelt", "misspelt")

	mirror.SecurityDown.Store(true)
	refuses("COREBOX_DEBIAN_SECURITY_MIRROR")
	mirror.SecurityDown.Store(false)

	mirror.Clear(debiantest.Security)
	mirror.Clear(debiantest.Updates)
	t.Setenv("COREBOX_DEBIAN_DOWNGRADE", "libssl")
	refuses("DOWNGRADE='linux-image-amd64'")
	t.Setenv("COREBOX_DEBIAN_DOWNGRADE", "libssl linux-image-amd64")
	succeeds("libssl 3.10 -> 3.9 (downgrade)\nlinux-image-amd64 6.2-1 -> 6.1-1 (downgrade)\n[3.9][6.1-1]")
}

func TestSubstitution(t *testing.T) {
	need.Programs(t, "apt-get")
	mirror := debiantest.New(t)
	mirror.Add(debiantest.Main, "libssl", "2", "")
	for _, c := range []struct {
		name, pinned, exact string
		securityDown        bool
		refusal             string
	}{
		{name: "newer", pinned: "1"},
		{name: "newer, in a release", pinned: "1", exact: "1", refusal: "run 'make lock'"},
		{name: "newer, but maybe not the newest", pinned: "1", securityDown: true, refusal: "security archive"},
		{name: "other contents", pinned: "2", refusal: "is no newer"},
		{name: "older", pinned: "3", refusal: "is no newer"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("COREBOX_DEBIAN_EXACT", c.exact)
			mirror.SecurityDown.Store(c.securityDown)
			a, warnings := NewArchive(t.TempDir()), 0
			used, err := a.Fetch([]Package{{Name: "libssl", Version: c.pinned, SHA256: strings.Repeat("0", 64)}}, func(string) { warnings++ })
			if c.refusal != "" {
				wantError(t, err, c.refusal)
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			version, err := os.ReadFile(filepath.Join(a.Dir(used[0]), "version"))
			if string(version) != "2" || warnings != 1 {
				t.Errorf("got version %q (%v) and %d warnings", version, err, warnings)
			}
		})
	}
}
