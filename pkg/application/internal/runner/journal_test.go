package runner

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
	"github.com/corebox-os/corebox/pkg/internal/testing/fsynctest"
)

// A recorder is an engine that notes each change to a container, with the data and the hold at that moment.
type recorder struct {
	engine
	site
	data       string // the directory of the data, and of its staged copy
	containers []container.Summary
	calls      []string
	failing    string // the verb that fails as if boxd were down
}

// newRecorder has old data, and new data that is staged.
func newRecorder(t *testing.T) *recorder {
	r := &recorder{site: newSite(t), data: t.TempDir()}
	require.NoError(t, os.MkdirAll(r.l.Path(), 0o700))
	fsynctest.Write(t, r.data, "data/rows=old staging/data/rows=new staging/unused")
	return r
}

// runs adds a container that uses a directory. Without a service, it is not the group's.
func (r *recorder) runs(id, service, dir string) {
	c := container.Summary{ID: id, Names: []string{"/" + id}, State: container.StateRunning, Mounts: []container.MountPoint{{Source: dir, RW: true}}}
	if service != "" {
		c.Labels = map[string]string{project.GroupLabel: r.l.Group, condition.ServiceLabel: service, condition.OneOffLabel: "False"}
	}
	r.containers = append(r.containers, c)
}

func (r *recorder) note(verb, id string) error {
	if verb == r.failing {
		_, err := r.absent().Ping(r.t.Context(), client.PingOptions{})
		return err
	}
	rows, _ := os.ReadFile(r.data + "/data/rows") // the comparison shows if it is missing
	r.calls = append(r.calls, fmt.Sprintf("%s %s: %s data, held %v", verb, id, rows, r.l.Hold().Services))
	return nil
}

func (r *recorder) absent() *client.Client {
	c, err := client.New(client.WithHost("unix:///dev/null/absent"))
	require.NoError(r.t, err)
	return c
}

func (r *recorder) ContainerList(_ context.Context, o client.ContainerListOptions) (list client.ContainerListResult, err error) {
	for _, c := range r.containers {
		isHelper, wantsHelpers := c.Labels[operationLabel] != "", o.Filters["label"][operationLabel+"="+r.l.Group]
		if isHelper == wantsHelpers && (o.All || c.State == container.StateRunning) {
			list.Items = append(list.Items, c)
		}
	}
	return list, nil
}

func (r *recorder) ContainerInspect(_ context.Context, id string, _ client.ContainerInspectOptions) (client.ContainerInspectResult, error) {
	c := r.containers[slices.IndexFunc(r.containers, func(c container.Summary) bool { return c.ID == id })]
	return client.ContainerInspectResult{Container: container.InspectResponse{
		ID: id, State: &container.State{Status: c.State}, HostConfig: &container.HostConfig{}, Config: &container.Config{Labels: c.Labels},
	}}, nil
}

func (r *recorder) NetworkList(context.Context, client.NetworkListOptions) (client.NetworkListResult, error) {
	return client.NetworkListResult{}, nil
}

func (r *recorder) ContainerStart(_ context.Context, id string, _ client.ContainerStartOptions) (client.ContainerStartResult, error) {
	return client.ContainerStartResult{}, r.note("start", id)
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

func (r *recorder) operation(j journal) *operation {
	o := &operation{Node: r.node(r), local: r.l, journal: j, notef: func(format string, _ ...any) { r.calls = append(r.calls, format) }}
	require.NoError(r.t, o.saveJournal())
	return o
}

func (r *recorder) swap() swap {
	return swap{r.data + "/staging/data", r.data + "/data", r.data + "/aside"}
}

func (r *recorder) arrivals() []arrival {
	l := location{Mount: transfer.Mount{Service: "db", Target: "/data", Name: "the rows"}, place: place{Target: "/data", Source: r.swap().Path}, path: r.swap().Path}
	return []arrival{{l, r.swap().Staged}}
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
	n := r.operation(journal{Staging: []string{r.data + "/staging"}, Stopped: []string{"web-1"}, Swaps: []swap{r.swap()}}).Node

	r.failing = "remove"
	require.ErrorContains(t, n.CleanUp(t.Context(), r.l.Group), "cannot stop service db")
	r.hasOldData()

	r.failing = "start"
	require.Error(t, n.CleanUp(t.Context(), r.l.Group))
	require.True(t, r.l.Hold().Has("db"))

	r.failing = ""
	r.runs("db-2", "db", r.swap().Path) // it has the new data, and so may stay
	for range 2 {
		require.NoError(t, n.CleanUp(t.Context(), r.l.Group))
	}
	require.Equal(t, []string{"remove db-1: old data, held [db]", "start web-1: new data, held [db]", "remove restic: new data, held []"}, r.calls)
	require.Equal(t, "aside/rows=old data/rows=new", fsynctest.Files(t, r.data))
	require.NoFileExists(t, r.l.Path(project.JournalFile))
}

func TestCleanUpErasesNothingThatIsStillNeeded(t *testing.T) {
	r := newRecorder(t)
	blocked := r.swap()
	blocked.Aside = r.data + "/staging/unused"
	o := r.operation(journal{Staging: []string{r.data + "/staging"}, Swaps: []swap{blocked}})
	require.ErrorContains(t, o.cleanUp(t.Context()), "cannot replace")
	r.hasOldData()

	require.NoError(t, os.WriteFile(r.l.Path(project.JournalFile), []byte("{"), 0o600))
	require.ErrorContains(t, o.cleanUp(t.Context()), "cannot read")
	r.hasOldData()
}

func TestAMoveKeepsItsHold(t *testing.T) {
	r := newRecorder(t)
	require.NoError(t, r.l.SetHold(project.Hold{Services: []string{"db"}, Move: "1"}))
	require.NoError(t, r.operation(journal{}).cleanUp(t.Context()))
	require.True(t, r.l.Hold().Has("db"))
}

func TestAReleasedContainerIsStartedOnlyOnce(t *testing.T) {
	r := newRecorder(t)
	o := r.operation(journal{Stopped: []string{"db-1"}})
	require.NoError(t, o.release(t.Context()))
	require.NoError(t, o.cleanUp(t.Context()))
	require.Equal(t, []string{"start db-1: old data, held []"}, r.calls)
}

func TestArrivingDataReplacesNoneThatIsInUse(t *testing.T) {
	r := newRecorder(t)
	r.runs("stranger", "", r.swap().Path)
	o := r.operation(journal{})
	require.ErrorContains(t, o.install(t.Context(), r.arrivals(), 7), "stranger also uses the rows")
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
	v, err := o.survey(t.Context(), r.l, "", nil)
	require.NoError(t, err)
	require.Equal(t, 7, v.records["db"].ArrivedFor)
	require.Contains(t, v.records, "reader", "its container has gone, so only its record says where its data is")
}

func TestAnInstallationThatFailsInTheMiddleIsFinished(t *testing.T) {
	r := newRecorder(t)
	second := r.arrivals()[0]
	second.staged, second.path = r.data+"/staging/unused", r.data+"/later/data"
	o := r.operation(journal{})
	require.ErrorContains(t, o.install(t.Context(), append(r.arrivals(), second), 7), "cannot replace")
	require.True(t, r.l.Hold().Has("db"))

	require.NoError(t, os.Mkdir(r.data+"/later", 0o700))
	require.NoError(t, o.CleanUp(t.Context(), r.l.Group))
	require.FileExists(t, second.path)
}

func TestDataThatReplacesNoneIsNotReportedAsKept(t *testing.T) {
	r := newRecorder(t)
	require.NoError(t, os.RemoveAll(r.swap().Path))
	require.NoError(t, r.operation(journal{}).install(t.Context(), r.arrivals(), 7))
	require.Empty(t, r.calls)
}

func TestReceiptsAreStoredOnlyWhenTheirFilesAreOnTheDisk(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		l := project.Local{Root: dir, Group: "shop"}
		require.NoError(t, os.MkdirAll(l.Path(project.FilesDir), 0o700))
		fsynctest.Write(t, l.Path(), intentFile)
		return func() error { return shipment{local: l}.store(nil) }
	},
		fsynctest.Step{Call: "syncfs */files", Files: "*/" + intentFile},
		fsynctest.Step{Call: "fsync */." + receiptFile + ".*", Files: "*/." + receiptFile + ".* */" + intentFile, Failed: "*/" + intentFile},
		fsynctest.Step{Call: "fsync */shop", Files: "*/" + receiptFile + "* */" + intentFile},
	)
}

func TestAnUpdateThatHasEndedLeavesNoIntents(t *testing.T) {
	l := newSite(t).l
	fsynctest.Write(t, l.Path(), intentFile+" "+project.FilesDir+"/file")
	require.NoError(t, shipment{local: l}.store(nil))
	require.NoFileExists(t, l.Path(intentFile))
}

func TestAHoldThatCannotEndFailsTheRelease(t *testing.T) {
	r := newRecorder(t)
	o := r.operation(journal{Stopped: []string{"db-1"}})
	syncs := 0
	err := fsynctest.Intercept(t, func() error { return o.release(t.Context()) }, func(string, string) unix.Errno {
		syncs++
		return unix.EIO
	})
	require.ErrorIs(t, err, unix.EIO)
	require.Equal(t, 1, syncs, "the journal must stay as it is")
}
