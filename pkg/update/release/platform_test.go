package release

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

const metal manifest.Platform = "x86-64/metal"

func metalSlot(t *testing.T, version string) string {
	return payloadtest.SlotWith(t, version, nil, payloadtest.Extras{OSRelease: "VARIANT_ID=metal\n"})
}

func TestPlatformsStayApart(t *testing.T) {
	r := guarded(t)
	addMetal := func(version string, o AddOptions) error { return second(r.Add(t.Context(), metalSlot(t, version), o)) }
	add(t, r, "1", AddOptions{})
	require.NoError(t, addMetal("1", AddOptions{}))
	require.NoError(t, addMetal("2", AddOptions{Deltas: 3}))
	add(t, r, "3", AddOptions{Deltas: 3})
	fails(t, addMetal("4", AddOptions{From: []string{slot(t, "0")}}), "no node changes")

	require.NoError(t, r.Promote("1", on("stable")))
	r.Platform = metal
	require.NoError(t, r.Pause("1"))
	fails(t, r.Promote("3", on("stable")), `cannot find the release "3" for x86-64/metal`)
	r.Platform = ""
	require.NoError(t, r.Withdraw("3", "bad"))
	fails(t, addMetal("3", AddOptions{}), "withdrawn")

	var got string
	for platform, release := range verified(t, r).All() {
		rollout, offered := release.Channels["stable"]
		got += fmt.Sprintln(platform, release.Image.Version, len(release.Payloads), offered, rollout.Paused)
	}
	if want := "x86-64/default 1 1 true false\nx86-64/default 3 2 false false\nx86-64/metal 1 1 true true\nx86-64/metal 2 2 false false\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}

	file := filepath.Join(t.TempDir(), "bundle")
	require.NoError(t, second(r.Bundle("2", file)))
	root, err := FirstRoot(r.Dir)
	require.NoError(t, err)
	m, err := Verify(t.Context(), file, VerifyOptions{Root: root})
	require.NoError(t, err)
	if bundled := storedPayloads(m); len(bundled) != 1 || bundled[0].Path != "2/x86-64/metal/full.payload" {
		t.Errorf("bundled %+v", bundled)
	}
	r.Platform = manifest.DefaultPlatform
	require.NoError(t, r.Withdraw("1", "broken"))
	r.Platform = ""
	require.ErrorContains(t, second(r.Bundle("1", file)), "it was withdrawn", "it must not take the other platform's")
}

// imageSlot has a real EROFS root with a list of packages, and a small Go program as its binary.
func imageSlot(t *testing.T, version, packages string) string {
	need.Programs(t, "mkfs.erofs")
	tree := t.TempDir()
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	require.NoError(t, err)
	binary, err := os.ReadFile(string(goroot[:len(goroot)-1]) + "/bin/gofmt")
	require.NoError(t, err)
	for name, data := range map[string][]byte{"usr/share/corebox/manifest": []byte(packages), "usr/bin/corebox": binary} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(tree, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(tree, name), data, 0o644))
	}
	file := filepath.Join(t.TempDir(), "root.erofs")
	if output, err := exec.Command("mkfs.erofs", "-x-1", "-Enoinline_data", file, tree).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	root, err := os.ReadFile(file)
	require.NoError(t, err)
	return payloadtest.Slot(t, version, root)
}

func TestChangesAreRecorded(t *testing.T) {
	r := guarded(t)
	require.NoError(t, second(r.Add(t.Context(), imageSlot(t, "1", "libc6 2.41-12 a\nlinux-image-6.12.1+deb13-amd64 6.12.1-1 b\nold 1 c\n"), AddOptions{})))
	added, err := r.Add(t.Context(), imageSlot(t, "2", "libc6 2.41-12 a\nlinux-image-6.12.2+deb13-amd64 6.12.2-1 d\n"), AddOptions{})
	require.NoError(t, err)
	if got, want := fmt.Sprint(added.Changes), "&{1 [linux-image-amd64 6.12.1-1 -> 6.12.2-1 old 1 (removed)] []}"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if unreadable := add(t, r, "3", AddOptions{}); unreadable.Changes != nil {
		t.Errorf("invented %+v", unreadable.Changes)
	}
}

func TestModuleVersions(t *testing.T) {
	build := &debug.BuildInfo{GoVersion: "go1.26.1 X:test", Deps: []*debug.Module{
		{Path: "a", Version: "v1"},
		{Path: "b", Version: "v1", Replace: &debug.Module{Path: "b", Version: "v2"}},
	}}
	if got, want := fmt.Sprint(moduleVersions(build)), "map[a:v1 b:v2 stdlib:go1.26.1]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
