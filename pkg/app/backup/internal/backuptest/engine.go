// Package backuptest imitates the container engine and restic, for the tests of the packages beside it.
package backuptest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

type SilentCli struct {
	command.Cli
	Boxd client.APIClient
}

func (SilentCli) Err() *streams.Out { return streams.NewOut(io.Discard) }

func (c SilentCli) Client() client.APIClient { return c.Boxd }

// A Recorder is an engine that notes each change to a container, with the data and the hold at that moment.
type Recorder struct {
	client.APIClient
	t           *testing.T
	Local       projectdir.Local
	Dir         string // the directory of the data, and of its staged copy
	Containers  []container.Summary
	Calls       []string
	LacksMemory bool
	Failing     string // the verb that fails as if boxd were down
}

// NewRecorder has old data, and new data that is staged.
func NewRecorder(t *testing.T) *Recorder {
	r := &Recorder{t: t, Local: projectdir.Local{Root: t.TempDir(), Group: "shop"}, Dir: t.TempDir()}
	require.NoError(t, os.MkdirAll(r.Local.Path(), 0o700))
	write(t, r.Dir, "data/rows=old staging/data/rows=new staging/unused")
	return r
}

// Runs adds a container that uses a directory. Without a service, it is not the group's.
func (r *Recorder) Runs(id, service, dir string) {
	c := container.Summary{ID: id, Names: []string{"/" + id}, State: container.StateRunning, Mounts: []container.MountPoint{{Type: mount.TypeBind, Source: dir, RW: true}}}
	if service != "" {
		c.Labels = map[string]string{project.GroupLabel: r.Local.Group, condition.ServiceLabel: service, condition.OneOffLabel: "False"}
	}
	r.Containers = append(r.Containers, c)
}

func (r *Recorder) note(verb, id string) error {
	if verb == r.Failing {
		return errors.New("boxd is down")
	}
	rows, _ := os.ReadFile(r.Dir + "/data/rows") // the comparison shows if it is missing
	r.Calls = append(r.Calls, fmt.Sprintf("%s %s: %s data, held %v", verb, id, rows, r.Local.Hold().Services))
	return nil
}

func (r *Recorder) ContainerList(_ context.Context, o client.ContainerListOptions) (list client.ContainerListResult, err error) {
	for _, c := range r.Containers {
		isHelper, wantsHelpers := c.Labels[operation.Label] != "", o.Filters["label"][operation.Label+"="+r.Local.Group]
		isLeftOut := c.Labels == nil && len(o.Filters) > 0
		if isHelper == wantsHelpers && !isLeftOut && (o.All || c.State == container.StateRunning) {
			list.Items = append(list.Items, c)
		}
	}
	return list, nil
}

func (r *Recorder) ContainerInspect(_ context.Context, id string, _ client.ContainerInspectOptions) (client.ContainerInspectResult, error) {
	c := r.Containers[slices.IndexFunc(r.Containers, func(c container.Summary) bool { return c.ID == id })]
	return client.ContainerInspectResult{Container: container.InspectResponse{
		ID: id, State: &container.State{Status: c.State, OOMKilled: r.LacksMemory}, HostConfig: &container.HostConfig{}, Config: &container.Config{Labels: c.Labels},
		Mounts: c.Mounts, NetworkSettings: &container.NetworkSettings{},
	}}, nil
}

func (r *Recorder) NetworkList(context.Context, client.NetworkListOptions) (client.NetworkListResult, error) {
	return client.NetworkListResult{}, nil
}

func (r *Recorder) ContainerStop(context.Context, string, client.ContainerStopOptions) (client.ContainerStopResult, error) {
	return client.ContainerStopResult{}, nil
}

func (r *Recorder) ContainerRemove(_ context.Context, id string, _ client.ContainerRemoveOptions) (client.ContainerRemoveResult, error) {
	if err := r.note("remove", id); err != nil {
		return client.ContainerRemoveResult{}, err
	}
	r.Containers = slices.DeleteFunc(r.Containers, func(c container.Summary) bool { return c.ID == id })
	return client.ContainerRemoveResult{}, nil
}

func (r *Recorder) Swap() state.Swap {
	return state.Swap{Staged: r.Dir + "/staging/data", Path: r.Dir + "/data", Aside: r.Dir + "/aside"}
}

func (r *Recorder) VolumeList(context.Context, client.VolumeListOptions) (client.VolumeListResult, error) {
	return client.VolumeListResult{}, nil
}

func (r *Recorder) ImageInspect(context.Context, string, ...client.ImageInspectOption) (client.ImageInspectResult, error) {
	return client.ImageInspectResult{}, errdefs.ErrNotFound
}

func (r *Recorder) Operation(j state.OperationJournal) *operation.Operation {
	o := &operation.Operation{Node: operation.Node{Root: r.Local.Root, Docker: SilentCli{Boxd: r}}, Local: r.Local, Notef: func(format string, _ ...any) { r.Calls = append(r.Calls, format) }}
	require.NoError(r.t, o.Node.Host(r.Local).SetJournal(j))
	return o
}

func (r *Recorder) Arrivals() []staging.Arrival {
	dir := observe.RealPath(r.Swap().Path)
	l := locate.Location{Mount: transfer.Mount{Service: "db", Target: "/data"}, Place: spec.MountedPlace{Target: "/data", Source: dir, Location: dir, Path: dir}}
	return []staging.Arrival{{Location: l, Staged: r.Swap().Staged}}
}

func (r *Recorder) HasOldData() {
	r.t.Helper()
	for name, want := range map[string]string{"data/rows": "old", "staging/data/rows": "new", "staging/unused": ""} {
		content, err := os.ReadFile(filepath.Join(r.Dir, name))
		require.NoError(r.t, err)
		require.Equal(r.t, want, string(content))
	}
	entries, err := os.ReadDir(r.Dir)
	require.NoError(r.t, err)
	require.Len(r.t, entries, 2, "nothing was put aside")
}

// write creates files below a directory. Each word of the list is PATH=CONTENT, or only a path.
func write(t *testing.T, dir, list string) {
	for word := range strings.FieldsSeq(list) {
		name, content, _ := strings.Cut(word, "=")
		name = filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte(content), 0o644))
	}
}
