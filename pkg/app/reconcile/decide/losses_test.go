package decide

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhatAContainerWouldNoLongerSee(t *testing.T) {
	// The service has had the volume v at /a/data, and another mount at /a/data/old. A mount is TARGET=[VOLUME[/SUBPATH]].
	for mounts, want := range map[string]string{
		"/a/data=v":                 "",
		"/a/data=":                  "",
		"/a=w /a/data=v":            "",
		"/a/data=v /a=w":            "",
		"/a/data= /a=w":             "",
		"/elsewhere=v":              "",
		"/a/data=v /a/data/old=w":   "",
		"/a/data=v /a/data/x=v/x":   "",
		"/a/data=v /a/database=w":   "",
		"/a/data=v /elsewhere/x=w":  "",
		"":                          "/a/data",
		"/a=":                       "/a/data",
		"/elsewhere=":               "/a/data",
		"/elsewhere=w":              "/a/data",
		"/a/data=w":                 "/a/data",
		"/a/data=w /elsewhere=v":    "/a/data",
		"/a/data=v /a/data/new=w":   "/a/data/new",
		"/a/data= /a/data/new/db=w": "/a/data/new/db",
	} {
		wanted := service("db", strings.Fields(mounts)...).Mounts
		var lost []string
		for _, p := range unreachable(mountOf("/a/data=v").MountedPlace, []string{"/a/data/old"}, wanted) {
			lost = append(lost, p.Target)
		}
		require.Equal(t, want, strings.Join(lost, " "), mounts)
	}
}

func TestWhichServiceSucceedsOneThatGoes(t *testing.T) {
	places, ran := []spec.MountedPlace{mountOf("/data=old").MountedPlace}, []string{"/data"}
	for name, c := range map[string]struct {
		own, old   state.Data
		mount      string
		kind       spec.MountKind
		others     []spec.Service
		runs, want bool
	}{
		"a new one":                    {want: true},
		"one with an anonymous volume": {mount: "/data=", want: true},
		"at another target":            {mount: "/cache=new"},
		"one that only reads":          {mount: "/data=new:ro"},
		"one that borrows":             {kind: spec.Borrowed},
		"one with a tmpfs":             {kind: spec.Transient},
		"one that has run":             {own: state.Data{Targets: ran}},
		"one that ran earlier":         {own: state.Data{Targets: ran, SettledIn: "earlier"}, want: true},
		"the other went earlier":       {old: state.Data{SettledIn: "earlier"}},
		"the other stays":              {others: []spec.Service{service("old")}},
		"the other was its successor":  {own: state.Data{Targets: ran}, old: state.Data{Succeeds: "db"}, want: true},
		"a third one has the data":     {others: []spec.Service{service("copy", "/copy=old")}},
		"one that runs":                {runs: true},
	} {
		s := service("db", cmp.Or(c.mount, "/data=new"))
		s.Mounts[0].Kind = cmp.Or(c.kind, s.Mounts[0].Kind)
		f := trialOf(append(c.others, s)...)
		c.old.Places = places
		f.Record.Data["db"], f.Record.Data["old"] = c.own, c.old
		f.Containers = state.Containers{{Service: "db", HasStarted: c.runs}}
		require.Equal(t, c.want, len(newPlanner(f).losses.renames.lossesOfRename(s)) > 0, name)
	}
}

func TestWhoMayStartWithoutADeletedVolume(t *testing.T) {
	device := map[string]string{"device": ":/export"}
	for name, c := range map[string]struct {
		name, mount                                    string
		consent                                        project.Consent
		volume                                         spec.Resource
		arrivedFor                                     int
		preview, perNode, completes, restored, refused bool
	}{
		"without consent":                      {refused: true},
		"with consent":                         {consent: project.Consent{EmptyVolumes: true, Revision: 1}},
		"with the consent of a move":           {consent: project.Consent{EmptyVolumes: true, Revision: 3}, arrivedFor: 3, refused: true},
		"with a consent after the move":        {consent: project.Consent{EmptyVolumes: true, Revision: 4}, arrivedFor: 3},
		"with data of its own on each node":    {perNode: true},
		"after somebody has restored the data": {restored: true},
		"another that mounts it":               {name: "web", mount: "/srv=v", refused: true},
		"another with an anonymous volume":     {name: "web", mount: "/data="},
		"one that inherits it":                 {mount: "/data=", refused: true},
		"a job that inherits it":               {mount: "/data=", completes: true},
		"with the data on a device":            {volume: spec.Resource{Name: "v", Options: device}},
		"with a device beside it":              {volume: spec.Resource{Name: "nfs", Options: device}, refused: true},
		"with the consent of a preview":        {consent: project.Consent{EmptyVolumes: true}, preview: true},
		"in a preview without consent":         {preview: true, refused: true},
		"with options that are no device":      {volume: spec.Resource{Name: "v"}, refused: true},
		"with another volume":                  {mount: "/data=w"},
		"at another target":                    {mount: "/cache="},
	} {
		s := service(cmp.Or(c.name, "db"), cmp.Or(c.mount, "/data=v"))
		s.Consent, s.PerNode, s.Completes, s.Volumes = c.consent, c.perNode, c.completes, []spec.Resource{c.volume}
		f := trialOf(s)
		f.Record.Data["db"] = state.Data{Places: []spec.MountedPlace{mountOf("/data=v").MountedPlace}, ArrivedFor: c.arrivedFor}
		f.Record.NoteDeleted(nil)
		f.Preview = c.preview
		f.Written["volume:v"] = c.restored
		p := planOf(t, f)
		require.Equal(t, c.refused, p.Refusal() != nil, name)

		f.Purpose = spec.Boot
		if !c.refused {
			f.Record = p.Record
		}
		require.Equal(t, c.refused, planOf(t, f).Updates[0].Obstacle != "", name)
	}
}

func TestWhatAServiceSavesAtItsExitCounts(t *testing.T) {
	f := trialOf(service("db"))
	c := runs(f, service("db", "/data=v"))
	f.Written["volume:v"] = false
	p := planOf(t, f)
	require.NoError(t, p.Refusal())
	require.Equal(t, state.Containers{c}, p.Updates[0].Stop)
	require.True(t, p.Updates[0].Confirms)
	require.NoError(t, Confirm(f, f.Services[0]))

	f.Purpose = spec.Revert
	require.Equal(t, []Operation{Stop{state.Containers{c}}}, planOf(t, f).Prepare)
	c.IsActive = false
	require.Empty(t, planOf(t, f).Services[0].Mounts)

	f.Written["volume:v"] = true
	require.Equal(t, c.Mounts, planOf(t, f).Services[0].Redirected)
	f.Purpose = spec.Trial
	require.ErrorContains(t, Confirm(f, f.Services[0]), "--empty-volumes db")
}

func TestTheConsentOfARenameThatNeverStartedIsNotUsedAgain(t *testing.T) {
	old := service("db", "/data=v")
	f := trialOf(service("store", "/data=w"))
	runs(f, old)
	f.Services[0].Consent = project.Consent{EmptyVolumes: true, Revision: 2}
	for _, next := range []spec.Request{
		{Purpose: spec.Revert, Document: "old", Services: []spec.Service{old}},
		{Document: "third", Services: []spec.Service{service("store", "/data=w")}},
	} {
		f.Record = planOf(t, f).Record
		f.Record.Note(f.Containers)
		f.Request = next
	}
	require.ErrorContains(t, planOf(t, f).Refusal(), "what service db wrote")
}

func TestWhoLeavesNothingBehind(t *testing.T) {
	for name, c := range map[string]struct {
		mount                 string
		kind                  spec.MountKind
		once, hasLeft, leaves bool
	}{
		"a migration":                    {mount: "/data=other", once: true},
		"one that borrows its mount":     {mount: "/data=", kind: spec.Borrowed},
		"one that is renamed back":       {mount: "/data=current", hasLeft: true},
		"one that takes another's data":  {mount: "/data=current", leaves: true},
		"one that comes back to neither": {mount: "/data=other", hasLeft: true, leaves: true},
	} {
		s, first := service("db", c.mount), mountOf("/data=first").MountedPlace
		s.Once, s.Mounts[0].Kind = c.once, c.kind
		f := trialOf(s)
		runs(f, service("store", "/data=current"))
		f.Record.Data["db"], f.Record.Runs["db"] = state.Data{Places: []spec.MountedPlace{first}, Targets: []string{"/data"}}, state.Run{HasLeft: c.hasLeft}
		require.Equal(t, c.leaves, slices.Contains(newPlanner(f).losses.leftBehind(s), loss{first, "db"}), name)
	}
}

func TestFilesThatAreWrittenDuringAStopAreNotReplaced(t *testing.T) {
	f := trialOf(service("db"))
	f.Files = []state.FileMount{{Source: "project/data", Services: []string{"db"}, Changed: []string{"project/data/rows"}, IsWritten: true}}
	require.Equal(t, state.Accept, Treatments(f)["project/data"])
	require.NoError(t, Confirm(f, f.Services[0]), "a warning stops nothing")
	f.Files[0].IsKnown = true
	require.ErrorContains(t, Confirm(f, f.Services[0]), "--keep-files db")
	f.Purpose = spec.Revert
	require.NoError(t, Confirm(f, f.Services[0]))
}

func TestOnlyARevertTakesBackAnOverwriteThatCannotBeMerged(t *testing.T) {
	f := trialOf(service("db"))
	f.Files = []state.FileMount{{Source: "project/data", IsWritten: true, IsKnown: true, CanTakeBack: true}}
	require.Equal(t, state.Leave, Treatments(f)["project/data"])
	f.Purpose = spec.Revert
	require.Equal(t, state.Update, Treatments(f)["project/data"])
}
