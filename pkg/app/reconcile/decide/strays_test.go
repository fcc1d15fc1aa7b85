package decide

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyANewAndEmptyMountIsFilledWithTheOldContainersFiles(t *testing.T) {
	for name, edit := range map[string]func(*state.Facts){
		"":                                    func(*state.Facts) {},
		"it has files":                        func(f *state.Facts) { f.Written["volume:files"] = true },
		"it is only read":                     func(f *state.Facts) { f.Services[0].Mounts[0].ReadOnly = true },
		"it is disposable":                    func(f *state.Facts) { f.Services[0].Disposable = []string{"/app"} },
		"it has another writer":               func(f *state.Facts) { f.Services = append(f.Services, service("worker", "/in=files")) },
		"the old container had a mount there": func(f *state.Facts) { f.Containers[0].Targets = []string{"/app"} },
		"there are two old containers":        func(f *state.Facts) { runs(f, service("web")) },
		"a restore brings its data":           func(f *state.Facts) { f.Services[0].Consent = project.Consent{Arriving: true, Revision: 1} },
		"it is on NFS": func(f *state.Facts) {
			f.Services[0].Volumes = []spec.Resource{{Name: "files", Options: map[string]string{"device": ":/export"}}}
		},
		"it gets the project's files": func(f *state.Facts) {
			f.Services[0].Mounts[0].Shipped, f.Services[0].Files = "project/data", []project.File{{Path: "project/data/seed"}}
		},
	} {
		f := trialOf(service("web", "/app/data=files"))
		f.Services[0].Data = []string{"the volume files"}
		runs(f, service("web"))
		edit(f)
		fills := planOf(t, f).Record.Trial.Successions["web"].Fills
		require.Equal(t, name == "", slices.Equal(fills, []string{"/app/data"}), name)
	}
}

func TestAResumedTrialFillsTheVolumeThatItHasCreated(t *testing.T) {
	f := trialOf(service("web", "/app/data=files"))
	f.Services[0].Data = []string{"the volume files"}
	old := runs(f, service("web"))
	f.Record = planOf(t, f).Record
	f.Containers, f.Written["volume:files"] = nil, true
	require.Equal(t, state.Succession{Container: old.ID, Fills: []string{"/app/data"}}, planOf(t, f).Record.Trial.Successions["web"])
}

func TestANewImageOrTargetOnDataIsWatchedForANewDatabase(t *testing.T) {
	for _, c := range []struct {
		old, next, image string
		want             bool
	}{
		{"/data=rows", "/data=rows", "1", false},
		{"/data=rows", "/data=rows", "2", true},
		{"/data=rows", "/new=rows", "1", true},
		{"/data=rows:ro", "/data=rows:ro", "2", false},
	} {
		f := trialOf(service("db", c.next))
		f.Services[0].Image.ID = c.image
		runs(f, service("db", c.old))
		require.Equal(t, c.want, planOf(t, f).Record.Trial.Successions["db"].IsUpgrade, c)
	}
}

func TestAVariableMayLeadToANewDatabaseToo(t *testing.T) {
	for digest, want := range map[string]bool{"old": false, "new": true} {
		f := trialOf(service("db", "/data=rows"))
		runs(f, f.Services[0])
		f.Record.Settled["db"], f.Services[0].Digest = state.Definition{Digest: "old"}, digest
		require.Equal(t, want, planOf(t, f).Record.Trial.Successions["db"].IsUpgrade)
	}
}

func TestOnlyAFirstAnonymousVolumeIsWatchedForANewDatabase(t *testing.T) {
	f := trialOf(service("db", "/data=rows"))
	f.Services[0].Image.ID = "2"
	f.Services[0].Mounts = append(f.Services[0].Mounts, spec.Mount{Target: "/config", Kind: spec.Inherited}, spec.Mount{Target: "/new", Kind: spec.Inherited})
	runs(f, service("db", "/data=rows", "/config="+strings.Repeat("a", 64)))
	require.Equal(t, []string{"/new"}, planOf(t, f).Record.Trial.Successions["db"].NewVolumes)
}

func TestASiteWithoutDataIsWatchedIfItsApplicationHasSome(t *testing.T) {
	for db, want := range map[string]bool{"/data=rows": true, "/data=rows:ro": false} {
		f := trialOf(service("web"), service("db", db))
		runs(f, service("web"))
		runs(f, service("db", db))
		f.Services[0].Image.ID = "2"
		require.Equal(t, want, planOf(t, f).Record.Trial.Successions["web"].IsUpgrade)
	}
}

func TestANewImageTogetherWithAFilledVolumeIsNamed(t *testing.T) {
	f := trialOf(service("web", "/app/data=files"))
	f.Services[0].Data = []string{"the volume files"}
	runs(f, service("web"))
	require.NotContains(t, fmt.Sprint(planOf(t, f).Problems), "no transaction")
	f.Services[0] = upgraded(f.Services[0])
	require.Contains(t, fmt.Sprint(planOf(t, f).Problems), "no transaction")
}
