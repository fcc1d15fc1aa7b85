//go:build full

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/update/lab"
)

// firstRelease copies the checkout to $1, and publishes 1.0.0 there. Its tzdata has a version
// that Debian's will always exceed, and the build finds that version in its cache.
const firstRelease = `
mkdir -p "$1/build"
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$1"
[ ! -d build/apt ] || cp -a --reflink=auto build/apt/. "$1/build/apt"
cd "$1"
make build
build/corebox updatectl release init --root-keys 1
go run ./scripts/image -formats ''
set -- $(grep '^tzdata ' rootfs/packages.lock)
cp -a "$(ls -d build/apt/unpacked/tzdata_* | tail -n 1)" "build/apt/unpacked/tzdata_1970a-1_$(echo "$3" | cut -c 1-12)"
sed -i 's/^tzdata [^ ]*/tzdata 1970a-1/' rootfs/packages.lock
go run ./scripts/image -formats '' -version 1.0.0 -update-url http://updates.example.com -update-root "$COREBOX_RELEASE_REPO/root.json"
build/corebox updatectl release add --channel stable build/slot
`

func TestRefresh(t *testing.T) {
	checkout, repository := t.TempDir(), t.TempDir()
	inherited := slices.DeleteFunc(os.Environ(), regexp.MustCompile(`^(COREBOX_RELEASE_|UPDATE_|MAKE|FLAVOR=|EXTRA=)`).MatchString)
	run := func(dir string, succeeds bool, pattern string, command ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
		cmd.Dir = dir
		cmd.Env = append(inherited, "COREBOX_RELEASE_REPO="+repository, "COREBOX_RELEASE_KEYS="+checkout+"/build/keys", "COREBOX_RELEASE_PASSPHRASE=test", "ZSTD_CLEVEL=1")
		output, err := cmd.CombinedOutput()
		t.Logf("%s", output)
		if (err == nil) != succeeds || !regexp.MustCompile(pattern).Match(output) {
			console, _ := os.ReadFile(filepath.Join(checkout, "build/logs/refresh.log"))
			t.Fatalf("got %v, want %q; the last console:\n%s", err, pattern, console)
		}
	}
	run("../../..", true, "stable", "sh", "-ec", firstRelease, "sh", checkout)

	run(checkout, true, `(?s)tzdata 1970a-1 -> .*Updating a node from 1\.0\.0.*from a delta.*stable: 5% of the nodes now.*Published 1\.0\.1`,
		"make", "refresh", "CHANNEL=stable", "WAVES=5%")
	run(checkout, true, `changed in 1\.0\.1 since 1\.0\.0(?s:.*)tzdata 1970a-1 -> `, "build/corebox", "updatectl", "release", "list")
	if url, err := builtInURL(filepath.Join(checkout, newDir, "slot")); url != "http://updates.example.com" {
		t.Errorf("the new release follows %q, %v", url, err)
	}
	run(checkout, true, "nothing to publish", "make", "refresh", "CHANNEL=stable")

	broken := t.TempDir()
	for name, text := range lab.Breaking("boxd.service") {
		file := filepath.Join(broken, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	run(checkout, false, `(?s)Booting a new node with 1\.1\.0.*refresh: on the node`, "make", "refresh", "CHANNEL=stable", "VERSION=1.1.0", "EXTRA="+broken)
	if s, err := release.Read(repository); err != nil || len(s.Releases) != 2 {
		t.Errorf("published %+v, %v", s.Releases, err)
	}
}
