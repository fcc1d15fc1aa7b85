package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

type silentCli struct {
	command.Cli
	boxd client.APIClient
}

func (silentCli) Err() *streams.Out { return streams.NewOut(io.Discard) }

func (c silentCli) Client() client.APIClient { return c.boxd }

// A recorder is an engine that notes each change to a container, with the data and the hold at that moment.
type recorder struct {
	client.APIClient
	t           *testing.T
	l           project.Local
	data        string // the directory of the data, and of its staged copy
	containers  []container.Summary
	calls       []string
	lacksMemory bool
	failing     string // the verb that fails as if boxd were down
}

// newRecorder has old data, and new data that is staged.
func newRecorder(t *testing.T) *recorder {
	r := &recorder{t: t, l: project.Local{Root: t.TempDir(), Group: "shop"}, data: t.TempDir()}
	require.NoError(t, os.MkdirAll(r.l.Path(), 0o700))
	fsynctest.Write(t, r.data, "data/rows=old staging/data/rows=new staging/unused")
	return r
}

// runs adds a container that uses a directory. Without a service, it is not the group's.
func (r *recorder) runs(id, service, dir string) {
	c := container.Summary{ID: id, Names: []string{"/" + id}, State: container.StateRunning, Mounts: []container.MountPoint{{Type: mount.TypeBind, Source: dir, RW: true}}}
	if service != "" {
		c.Labels = map[string]string{project.GroupLabel: r.l.Group, condition.ServiceLabel: service, condition.OneOffLabel: "False"}
	}
	r.containers = append(r.containers, c)
}

func (r *recorder) note(verb, id string) error {
	if verb == r.failing {
		return errors.New("boxd is down")
	}
	rows, _ := os.ReadFile(r.data + "/data/rows") // the comparison shows if it is missing
	r.calls = append(r.calls, fmt.Sprintf("%s %s: %s data, held %v", verb, id, rows, r.l.Hold().Services))
	return nil
}

func (r *recorder) ContainerList(_ context.Context, o client.ContainerListOptions) (list client.ContainerListResult, err error) {
	for _, c := range r.containers {
		isHelper, wantsHelpers := c.Labels[operationLabel] != "", o.Filters["label"][operationLabel+"="+r.l.Group]
		isLeftOut := c.Labels == nil && len(o.Filters) > 0
		if isHelper == wantsHelpers && !isLeftOut && (o.All || c.State == container.StateRunning) {
			list.Items = append(list.Items, c)
		}
	}
	return list, nil
}

func (r *recorder) ContainerInspect(_ context.Context, id string, _ client.ContainerInspectOptions) (client.ContainerInspectResult, error) {
	c := r.containers[slices.IndexFunc(r.containers, func(c container.Summary) bool { return c.ID == id })]
	return client.ContainerInspectResult{Container: container.InspectResponse{
		ID: id, State: &container.State{Status: c.State, OOMKilled: r.lacksMemory}, HostConfig: &container.HostConfig{}, Config: &container.Config{Labels: c.Labels},
		Mounts: c.Mounts, NetworkSettings: &container.NetworkSettings{},
	}}, nil
}

func (r *recorder) NetworkList(context.Context, client.NetworkListOptions) (client.NetworkListResult, error) {
	return client.NetworkListResult{}, nil
}

func (r *recorder) ContainerStop(context.Context, string, client.ContainerStopOptions) (client.ContainerStopResult, error) {
	return client.ContainerStopResult{}, nil
}

func (r *recorder) ContainerRemove(_ context.Context, id string, _ client.ContainerRemoveOptions) (client.ContainerRemoveResult, error) {
	if err := r.note("remove", id); err != nil {
		return client.ContainerRemoveResult{}, err
	}
	r.containers = slices.DeleteFunc(r.containers, func(c container.Summary) bool { return c.ID == id })
	return client.ContainerRemoveResult{}, nil
}

func (r *recorder) swap() state.Swap {
	return state.Swap{Staged: r.data + "/staging/data", Path: r.data + "/data", Aside: r.data + "/aside"}
}

func (r *recorder) VolumeList(context.Context, client.VolumeListOptions) (client.VolumeListResult, error) {
	return client.VolumeListResult{}, nil
}

func (r *recorder) ImageInspect(context.Context, string, ...client.ImageInspectOption) (client.ImageInspectResult, error) {
	return client.ImageInspectResult{}, errdefs.ErrNotFound
}

func (r *recorder) operation(j state.Journal) *operation {
	o := &operation{Node: Node{r.l.Root, silentCli{boxd: r}}, local: r.l, notef: func(format string, _ ...any) { r.calls = append(r.calls, format) }}
	require.NoError(r.t, o.host(r.l).SetJournal(j))
	return o
}

func (r *recorder) arrivals() []arrival {
	dir := observe.RealPath(r.swap().Path)
	l := location{Mount: transfer.Mount{Service: "db", Target: "/data"}, place: spec.Place{Target: "/data", Source: dir, Location: dir, Path: dir}}
	return []arrival{{location: l, staged: r.swap().Staged}}
}

func (r *recorder) hasOldData() {
	r.t.Helper()
	require.Equal(r.t, "data/rows=old staging/data/rows=new staging/unused", fsynctest.Files(r.t, r.data))
}

func TestCleanUpMakesTheDataWholeBeforeAnythingStarts(t *testing.T) {
	r := newRecorder(t)
	r.runs("db-1", "db", r.swap().Path)
	r.runs("web-1", "web", t.TempDir())
	r.containers = append(r.containers, container.Summary{ID: "restic", State: container.StateExited, Labels: map[string]string{operationLabel: r.l.Group}})
	require.NoError(t, r.l.SetHold(project.Hold{Services: []string{"db"}}))
	n := r.operation(state.Journal{Staging: []string{r.data + "/staging"}, Swaps: []state.Swap{r.swap()}}).Node

	r.failing = "remove"
	require.ErrorContains(t, n.CleanUp(t.Context(), r.l.Group), "cannot remove service db")
	r.hasOldData()

	require.True(t, r.l.Hold().Has("db"))

	r.failing = ""
	for range 2 {
		require.NoError(t, n.CleanUp(t.Context(), r.l.Group))
	}
	require.Equal(t, []string{"remove restic: old data, held [db]", "remove db-1: old data, held [db]"}, r.calls)
	require.Equal(t, "aside/rows=old data/rows=new", fsynctest.Files(t, r.data))
	require.NoFileExists(t, r.l.Path(project.JournalFile))
}

func TestCleanUpErasesNothingThatIsStillNeeded(t *testing.T) {
	r := newRecorder(t)
	blocked := r.swap()
	blocked.Aside = r.data + "/staging/unused"
	o := r.operation(state.Journal{Staging: []string{r.data + "/staging"}, Swaps: []state.Swap{blocked}})
	require.ErrorContains(t, o.cleanUp(t.Context()), "cannot replace")
	r.hasOldData()

	require.NoError(t, os.WriteFile(r.l.Path(project.JournalFile), []byte("{"), 0o600))
	require.ErrorContains(t, o.cleanUp(t.Context()), "cannot read")
	r.hasOldData()
}

func TestAMoveKeepsItsHold(t *testing.T) {
	r := newRecorder(t)
	require.NoError(t, r.l.SetHold(project.Hold{Services: []string{"db"}, Move: "1"}))
	require.NoError(t, r.operation(state.Journal{}).cleanUp(t.Context()))
	require.True(t, r.l.Hold().Has("db"))
}

func TestArrivingDataReplacesNoneThatIsInUse(t *testing.T) {
	r := newRecorder(t)
	r.runs("stranger", "", r.swap().Path)
	o := r.operation(state.Journal{})
	require.ErrorContains(t, o.install(t.Context(), r.arrivals(), 7), "stranger also uses "+r.swap().Path)
	r.hasOldData()

	r.containers[0].State = container.StateExited
	gone := r.arrivals()[0]
	gone.staged += "-gone"
	require.ErrorContains(t, o.install(t.Context(), append(r.arrivals(), gone), 7), "has disappeared")
	r.hasOldData()

	r.runs("reader-1", "reader", r.swap().Path)
	r.runs("web-1", "web", t.TempDir())
	require.NoError(t, o.install(t.Context(), r.arrivals(), 7))
	require.Equal(t, []string{"remove reader-1: old data, held [db reader]", "kept the data that was there as %s"}, r.calls)
	require.Regexp(t, `^data/rows=new data\.\d+\.replaced/rows=old staging/unused$`, fsynctest.Files(t, r.data))
	require.Zero(t, r.l.Hold())
	v, err := state.Load(r.l)
	require.NoError(t, err)
	require.Equal(t, 7, v.Data["db"].ArrivedFor)
	require.Contains(t, v.Data, "reader", "its container has gone, so only its record says where its data is")
}

func TestAnInstallationThatFailsInTheMiddleIsFinished(t *testing.T) {
	r := newRecorder(t)
	second := r.arrivals()[0]
	second.staged, second.place.Path = r.data+"/staging/unused", r.data+"/later/data"
	o := r.operation(state.Journal{})
	require.ErrorContains(t, o.install(t.Context(), append(r.arrivals(), second), 7), "cannot replace")
	require.True(t, r.l.Hold().Has("db"))

	require.NoError(t, os.Mkdir(r.data+"/later", 0o700))
	require.NoError(t, o.CleanUp(t.Context(), r.l.Group))
	require.FileExists(t, second.place.Path)
}

func TestDataThatReplacesNoneIsNotReportedAsKept(t *testing.T) {
	r := newRecorder(t)
	require.NoError(t, os.RemoveAll(r.swap().Path))
	require.NoError(t, r.operation(state.Journal{}).install(t.Context(), r.arrivals(), 7))
	require.Empty(t, r.calls)
}

func TestDataMustFit(t *testing.T) {
	require.NoError(t, requireSpace(map[string]int64{t.TempDir(): 1}))
	require.ErrorContains(t, requireSpace(map[string]int64{t.TempDir(): 1, t.TempDir(): 1 << 60}), "not enough free space")
}

func TestTargetsHaveDistinctNames(t *testing.T) {
	require.Equal(t, "var-lib-a%2Db%2A", stagedName("/var/lib/a-b*"))
}

func TestWhichPathsArrivingDataMayReplace(t *testing.T) {
	known, foreign := t.TempDir(), t.TempDir()
	fsynctest.Write(t, known, "rows")
	fsynctest.Write(t, foreign, "rows")
	facts := &state.Facts{Record: state.Record{Data: map[string]state.Data{"db": {Places: []spec.Place{{Location: known}}}}}}
	check := func(p spec.Place) error {
		p.Location = p.Path
		return checkReplaceable(facts, location{place: p})
	}
	for _, p := range []spec.Place{{Path: known}, {Path: t.TempDir()}, {Path: foreign + "/missing"}, {Path: foreign, Volume: "v"}, {Path: foreign, Shipped: "data"}} {
		require.NoError(t, check(p), p)
	}
	require.ErrorContains(t, check(spec.Place{Path: foreign}), "the group has not used it")
	require.ErrorContains(t, check(spec.Place{Path: foreign + "/rows"}), "the group has not used it")
	require.ErrorContains(t, check(spec.Place{Path: "/", Volume: "v"}), "is a mount point")
}

func TestCleanUpFollowsNoLinkOutOfAMountPoint(t *testing.T) {
	r, disk := newRecorder(t), t.TempDir()
	require.NoError(t, os.Symlink(r.data, disk+"/lost+found"))
	require.NoError(t, r.operation(state.Journal{Staging: []string{disk + "/lost+found/staging"}}).cleanUp(t.Context()))
	r.hasOldData()
}

func TestOnlyATrialIsExcusedByALackOfMemory(t *testing.T) {
	r := newRecorder(t)
	r.runs("db-1", "db", r.data)
	o := r.operation(state.Journal{})
	i := instance{repository: &repository{operation: o}, project: o.host(r.l), setup: setup{isTrial: true}}
	require.Equal(t, io.EOF, i.blame(t.Context(), io.EOF))
	r.lacksMemory = true
	require.ErrorAs(t, i.blame(t.Context(), io.EOF), new(hindrance))
	i.isTrial = false
	require.Equal(t, io.EOF, i.blame(t.Context(), io.EOF))
}
