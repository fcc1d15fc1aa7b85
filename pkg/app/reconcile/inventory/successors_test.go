package inventory

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/storage"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/containerfs"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An inspector is an engine whose containers all have the same layers.
type inspector struct {
	client.ContainerAPIClient
	layers
}

func (i inspector) ContainerInspect(context.Context, string, client.ContainerInspectOptions) (found client.ContainerInspectResult, err error) {
	found.Container = container.InspectResponse{GraphDriver: &storage.DriverData{Data: map[string]string{"UpperDir": i.own, "LowerDir": i.image}}}
	return found, nil
}

// contentOf returns the regular files below a directory.
func contentOf(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(name string, entry os.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(name)
		files[strings.TrimPrefix(name, dir)] = string(text)
		return err
	}))
	return files
}

func TestAPreviewNamesTheDataThatGoesWithAContainer(t *testing.T) {
	l := newLayers(t)
	l.write("rows", "/app/uploads/photo", "/app/shop.db", "/app/data/index", "/srv/files/a", "/app/cache/pages.db", "/app/app.log")
	l.write(strings.Repeat("x", 2*minBulk), "/app/public/all.js")
	s := spec.Service{Service: &project.Service{Name: "web", Disposable: []string{"/app/data"}}, Consent: project.Consent{Adopt: "former"}}
	own, former := state.Containers{{Service: "web"}}, state.Containers{{Service: "web", Group: "former"}}
	for _, c := range []struct {
		action      project.Action
		own, others state.Containers
		goes        bool
	}{{project.Replace, own, nil, true}, {project.Start, own, nil, false}, {project.Adopt, nil, former, true}} {
		p := decide.Plan{
			Request: spec.Request{Services: []spec.Service{s}},
			Updates: []decide.Update{{Service: s, Step: project.Step{Action: c.action}}},
			Steps:   []project.PlannedStep{{Service: "web", Step: &project.Step{}}},
		}
		p.Record.Trial.Successions = map[string]state.Succession{"web": {Fills: []string{"/srv/files", "/unused"}}}
		require.NoError(t, MarkDiscards(t.Context(), inspector{layers: l}, &state.Facts{Containers: c.own, Others: c.others}, p))
		if !c.goes {
			require.Empty(t, p.Steps[0].Step.Discards)
			continue
		}
		require.Equal(t, []string{"/app/shop.db", "/app/uploads"}, p.Steps[0].Step.Discards)
		require.Equal(t, "; its files at /srv/files are copied into the new mount", p.Steps[0].Text)
	}
}

func TestAContainerThatWasNotSeenInFullMayHaveData(t *testing.T) {
	l := newLayers(t)
	l.write("rows", "/app/shop.db")
	outOfTime, cancel := context.WithCancel(t.Context())
	cancel()
	discards := discardsOf(outOfTime, containerfs.OfDir(l.own), &state.Container{}, spec.Service{Service: &project.Service{}}, nil)
	require.Equal(t, []string{"files that are too many to look at"}, discards)
}

func TestAFillDoesNotCoverAMountInsideIt(t *testing.T) {
	l := newLayers(t)
	l.write("rows", "/app/data/shop.db", "/app/data/shared/photo", "/app/data/cache/page")
	next := spec.Service{Service: &project.Service{}}
	for _, target := range []string{"/app/data", "/app/data/shared", "/app/data/cache", "/app/data/unused"} {
		next.Mounts = append(next.Mounts, spec.Mount{Target: target})
	}
	require.Equal(t, []string{"/app/data/shared"}, discardsOf(t.Context(), containerfs.OfDir(l.own), &state.Container{}, next, []string{"/app/data"}))
}

func TestADatabaseInANewAnonymousVolumeIsBesideTheData(t *testing.T) {
	n, l, volume, name := newNode(t), newLayers(t), t.TempDir(), strings.Repeat("a", 64)
	layers{t: t, own: volume}.write("rows", "/shop.db")
	find := func(mounted string, newVolumes ...string) string {
		c := &state.Container{Service: "db", Mounts: []spec.MountedPlace{{Target: "/config", Volume: mounted, Path: volume}}}
		found, err := NewDatabase(t.Context(), inspector{layers: l}, n.l, c, state.Succession{NewVolumes: newVolumes})
		require.NoError(t, err)
		return found
	}
	require.Equal(t, "/config/shop.db", find(name, "/config"))
	require.Empty(t, find(name), "it has inherited that volume")
	require.Empty(t, find("shop_config", "/config"), "it has inherited a named volume")

	require.NoError(t, os.Mkdir(l.image+"/config", 0o700))
	require.NoError(t, os.Link(volume+"/shop.db", l.image+"/config/shop.db"))
	require.Empty(t, find(name, "/config"), "the engine has copied it from the image")
}

func TestANewMountGetsACopyOfTheFilesThatItHides(t *testing.T) {
	n, l, volume, other := newNode(t), newLayers(t), t.TempDir(), t.TempDir()
	l.write("rows", "/app/data/shop.db", "/app/data/2027/photo", "/srv/files/a")
	require.NoError(t, os.Chmod(l.own+"/app/data", 0o750))
	kept := n.keep(l, t.TempDir(), "/app/data", "/srv/files")
	layers{t: t, own: volume}.write("of the image", "/shop.db", "/2027/logo")
	c := &state.Container{Service: "db", Mounts: []spec.MountedPlace{{Target: "/app/data", Path: volume}, {Target: "/srv/files", Path: other}}}
	filled, err := Fill(t.Context(), n.l, c, state.Succession{Container: "0123456789abcdef", Fills: []string{"/app/data"}})
	require.NoError(t, err)
	require.Equal(t, []string{"/app/data"}, filled)
	require.Equal(t, map[string]string{"/shop.db": "rows", "/2027/photo": "rows", "/2027/logo": "of the image"}, contentOf(t, volume))
	require.Empty(t, contentOf(t, other))
	info, err := os.Stat(volume)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o750), info.Mode().Perm())

	layers{t: t, own: volume}.write("migrated", "/shop.db")
	require.Equal(t, "rows", contentOf(t, kept)["/app/data/shop.db"], "a failed upgrade goes back to that file")
}

func TestOnlyADatabaseThatThePredecessorLackedIsNew(t *testing.T) {
	n, old := newNode(t), newLayers(t)
	old.write("rows", "/app/known.db")
	n.keep(old, t.TempDir())
	for name, isNew := range map[string]bool{
		"/app/known.db": false, "/app/cache/pages.db": false, "/app/uploads/photo": false, "/app/data/shop.sqlite": true, "/pg/18/PG_VERSION": true,
	} {
		l := newLayers(t)
		l.write("rows", name)
		found, err := NewDatabase(t.Context(), inspector{layers: l}, n.l, &state.Container{Service: "db"}, state.Succession{Container: "0123456789abcdef"})
		require.NoError(t, err)
		require.Equal(t, isNew, found == name, name)
	}
}

func TestASalvageKeepsWhatIsInItsWay(t *testing.T) {
	n, l, volume := newNode(t), newLayers(t), t.TempDir()
	l.write("old", "/app/data/shop.db", "/app/data/photos/1", "/app/data/pg/PG_VERSION", "/app/notes.db", "/app/notes.db-wal")
	first := filepath.Base(n.keep(l, t.TempDir()))
	layers{t: t, own: volume}.write("new", "/shop.db", "/shop.db-wal", "/photos/2", "/pg/wal/1")
	places := []spec.MountedPlace{{Target: "/app/data", Path: volume}}
	salvage := func(name, from string) (replaced string) {
		all, err := FindSalvages(t.Context(), n.l, "db", name, from, places)
		require.NoError(t, err)
		require.Len(t, all, 1)
		staging, replaced := volume+"/.staging", NewLeftover(n.l, "db")
		require.NoError(t, all[0].Stage(t.Context(), staging))
		_, err = all[0].Install(t.Context(), staging, replaced)
		require.NoError(t, err)
		require.NoError(t, os.RemoveAll(staging))
		return replaced
	}
	replaced := salvage("", "")
	want := map[string]string{"/shop.db": "old", "/photos/1": "old", "/photos/2": "new", "/pg/PG_VERSION": "old"}
	require.Equal(t, want, contentOf(t, volume))
	require.Equal(t, map[string]string{"/app/data/shop.db": "new", "/app/data/shop.db-wal": "new", "/app/data/pg/wal/1": "new"}, contentOf(t, replaced))

	_, err := FindSalvages(t.Context(), n.l, "db", "", "", places)
	require.ErrorContains(t, err, "choose one with --leftover")
	_, err = FindSalvages(t.Context(), n.l, "web", "", "", places)
	require.ErrorContains(t, err, "no such leftover")

	salvage(first, "/app/notes.db")
	want["/notes.db"], want["/notes.db-wal"] = "old", "old"
	require.Equal(t, want, contentOf(t, volume))
}
