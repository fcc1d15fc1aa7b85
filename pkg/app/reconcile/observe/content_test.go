package observe

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestInDoubtAPlaceHasData(t *testing.T) {
	empty, full, mounted := t.TempDir(), t.TempDir(), t.TempDir()
	fsynctest.Write(t, full, "sub/rows")
	require.NoError(t, os.Mkdir(full+"/unused", 0o700))
	fsynctest.Write(t, mounted, "config")
	for name, c := range map[string]struct {
		volume, dir string
		options     map[string]string
		want        bool
	}{
		"an empty volume":         {"v", empty, nil, false},
		"one with a file":         {"v", full, nil, true},
		"one that is gone":        {"gone", full, nil, false},
		"one in memory":           {"v", full, map[string]string{"type": "tmpfs"}, false},
		"one on a device":         {"v", empty, map[string]string{"device": ":/export"}, true},
		"one in a directory":      {"v", empty, map[string]string{"device": full, "o": "bind"}, true},
		"a directory":             {"", full, nil, true},
		"one that is missing":     {"", empty + "/missing", nil, false},
		"one that cannot be read": {"", full + "/sub/rows/below", nil, true},
		"only a mount point":      {"", mounted, nil, false},
	} {
		v, err := Observer{Local: projectdir.Local{Root: t.TempDir(), Group: "shop"}}.look(t.Context(), spec.Request{})
		require.NoError(t, err)
		v.Volumes["v"] = state.Volume{Resource: spec.Resource{Options: c.options}, Mountpoint: c.dir}
		p := v.locate(spec.MountedPlace{Target: "/data", Source: c.dir, Volume: c.volume})
		v.Record.Data = map[string]state.Data{"db": {Places: []spec.MountedPlace{p}, Targets: []string{"/data/config"}}}
		v.inspectData()
		require.Equal(t, c.want, v.Written[p.Location], name)
	}
}

func TestAStampChangesOnlyWithTheContent(t *testing.T) {
	dir := t.TempDir()
	rows := filepath.Join(dir, "rows")
	fsynctest.Write(t, dir, "rows=1")
	require.NoError(t, os.Chtimes(rows, time.Time{}, time.Unix(1, 0)))
	changes := func(change func() error) bool {
		before := Stamp(dir)
		require.NoError(t, change())
		return Stamp(dir) != before
	}
	require.False(t, changes(func() error { return os.Chmod(rows, 0o640) }))
	require.False(t, changes(func() error { return os.Mkdir(dir+"/empty", 0o700) }))
	require.True(t, changes(func() error { return os.WriteFile(rows, []byte("2"), 0o600) }))
	require.True(t, changes(func() error { return os.Rename(rows, rows+".old") }))
	require.True(t, changes(func() error { return os.Remove(rows + ".old") }))
	require.Empty(t, Stamp(dir+"/missing"))
}

func TestARenameTakesACededDirectoryThatEqualsTheProjects(t *testing.T) {
	dir := RealPath(t.TempDir())
	fsynctest.Write(t, dir, "photo=cat")
	s := spec.Service{Service: &project.Service{Name: "web", Files: []project.File{{Path: "project/uploads/photo", Data: []byte("cat")}}}}
	s.Consent.Adopt, s.Mounts = "old", []spec.Mount{{MountedPlace: spec.MountedPlace{Target: "/uploads", Shipped: "project/uploads"}}}
	v, err := Observer{Local: projectdir.Local{Root: t.TempDir(), Group: "shop"}}.look(t.Context(), spec.Request{Services: []spec.Service{s}})
	require.NoError(t, err)
	v.Donor.Data = map[string]state.Data{"web": {Places: []spec.MountedPlace{v.locate(spec.MountedPlace{Target: "/uploads", Source: dir})}}}
	v.inspectData()
	require.False(t, v.Written[dir])
	v.Donor.Cede(dir)
	v.inspectData()
	require.True(t, v.Written[dir])

	v.Donor.Ceded, v.Donor.Adopted = nil, map[string]spec.MountedPlace{"/old/uploads": v.Donor.Data["web"].Places[0]}
	v.inspectData()
	require.True(t, v.Written[dir], "in a second rename")
}
