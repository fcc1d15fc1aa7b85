package main

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/image/root"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

func TestMakePassesTheReleaseVariables(t *testing.T) {
	need.Programs(t, "make")
	for _, target := range []string{"image", "disk"} {
		script := `make -n -C "$(git rev-parse --show-toplevel)" "$0" VERSION=7.8.9 UPDATE_URL=http://u UPDATE_ROOT=r.json`
		output, err := exec.Command("sh", "-c", script, target).CombinedOutput()
		if err != nil || !regexp.MustCompile(`scripts/image -version '7.8.9' -update-url .* -update-root `).Match(output) {
			t.Errorf("make %s: %v\n%s", target, err, output)
		}
	}
}

func TestUpdateSourceNeedsATrustedRoot(t *testing.T) {
	for _, source := range []updateSource{{url: "http://u"}, {url: "http://u", root: "/dev/null"}} {
		if source.add(root.NewTree()) == nil {
			t.Errorf("%+v was accepted", source)
		}
	}
}

func TestAnImageFollowsTheCheckoutsPublisher(t *testing.T) {
	t.Chdir(t.TempDir())
	check := func(given updateSource, url, rootFile string) {
		t.Helper()
		if err := given.defaultToPublisher(); err != nil || given.url != url || given.root != rootFile {
			t.Errorf("got %+v, %v; want %q and %q", given, err, url, rootFile)
		}
	}
	check(updateSource{}, "", "")

	if err := os.Mkdir("rootfs", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(publisher.File, []byte(`{"url": "https://example.com", "destination": "/srv", "root": {}}`), 0o644); err != nil {
		t.Fatal(err)
	}
	check(updateSource{}, "https://example.com", publisher.File)
	check(updateSource{url: "http://mirror"}, "http://mirror", publisher.File)
	check(updateSource{url: "http://other", root: "other.json"}, "http://other", "other.json")
}

func TestAnImageNamesTheDayOfItsSource(t *testing.T) {
	for date, isNamed := range map[string]bool{"2027-01-31": true, "": false, "yesterday": false} {
		tree := root.NewTree()
		err := addSourceDate(tree, date)
		if tree.Has("usr/lib/corebox/source-date") != isNamed || (err != nil) != (date == "yesterday") {
			t.Errorf("%q: got %v", date, err)
		}
	}
}
