// Package cp is the node's side of `appctl cp`.
package cp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/console/backend"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/tarcopy"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is the node's side of `appctl cp`: it finds a container of the service, and downloads from it.

// A copying is one use of `appctl cp`. Its operation is exclusive only if it writes, or creates a container.
type copying struct {
	op      *operation.Operation
	request backend.Copy
}

// Serve reads an upload from in, or writes a download to out.
func Serve(ctx context.Context, n operation.Node, request backend.Copy, in io.Reader, out io.Writer, notef func(string, ...any)) (err error) {
	l := projectdir.Local{Root: n.Root, Group: request.Group}
	c := &copying{op: &operation.Operation{Node: n, Local: l, Notef: notef}, request: request}
	c.request.Path = "/" + strings.TrimLeft(c.request.Path, "/")
	switch {
	case c.request.Salvage:
		err = c.salvage(ctx, request.Path)
	case c.request.Name != "":
		err = c.upload(ctx, in)
	case c.request.Snapshot != "":
		err = schedule.WithTask(n, c.request.Group, c.request.Service, func(t *schedule.Task) error { return c.downloadSaved(ctx, t, out) })
	default:
		err = c.download(ctx, out)
	}
	if c.op.IsExclusive() {
		c.op.End(ctx)
	}
	if err != nil {
		return errors.New(observe.Redact(l, err.Error()))
	}
	return nil
}

// exclude waits for moves, backups and restores, and keeps them out until the end of the copy.
func (c *copying) exclude(ctx context.Context) error {
	o, err := c.op.Node.Begin(ctx, c.op.Local, c.op.Notef)
	if err == nil {
		c.op = o
	}
	return err
}

// A holder is a container through which boxd reaches the files of a service.
type holder struct {
	container.InspectResponse
	isTemporary bool
}

// holders returns the service's containers. The first is the container that exec would use.
func (c *copying) holders(ctx context.Context) (all []holder, err error) {
	filters := client.Filters{}.Add("label", project.GroupLabel+"="+c.request.Group, api.ServiceLabel+"="+c.request.Service, api.OneoffLabel+"=False")
	found, err := c.op.Boxd().ContainerList(ctx, client.ContainerListOptions{All: true, Filters: filters})
	if err != nil {
		return nil, fmt.Errorf("cannot list the containers: %w", err)
	}
	rank := func(s container.Summary) string {
		return fmt.Sprint(s.State != container.StateRunning, s.Labels[api.ContainerNumberLabel])
	}
	slices.Reverse(found.Items) // the oldest first
	slices.SortStableFunc(found.Items, func(a, b container.Summary) int { return cmp.Compare(rank(a), rank(b)) })
	for _, s := range found.Items {
		one, err := c.op.Boxd().ContainerInspect(ctx, s.ID, client.ContainerInspectOptions{})
		if err != nil {
			return nil, err
		}
		all = append(all, holder{InspectResponse: one.Container})
	}
	return all, nil
}

// temporaryHolder creates a container with the service's mounts, which never runs, and ends with the operation. The
// caller has project.TurnLock.
func (c *copying) temporaryHolder(ctx context.Context) (holder, error) {
	record, err := state.Load(c.op.Local)
	if err != nil {
		return holder{}, err
	}
	if err := c.op.OpenJournal(); err != nil {
		return holder{}, err
	}
	name := c.request.Group + "-" + c.request.Service + "-cp-" + operation.NewID()
	err = c.op.Host().CreateOneOff(ctx, api.RunOptions{Service: c.request.Service, Name: name}, func(_ spec.Service, config *types.ServiceConfig) error {
		config.Labels = config.Labels.Add(operation.Label, c.request.Group)
		for _, m := range record.Volumes[c.request.Service]["1"] { // the service's anonymous volumes
			config.Volumes = slices.DeleteFunc(config.Volumes, func(v types.ServiceVolumeConfig) bool { return path.Clean(v.Target) == path.Clean(m.Target) })
			config.Volumes = append(config.Volumes, types.ServiceVolumeConfig{Type: types.VolumeTypeVolume, Source: m.Source, Target: m.Target, ReadOnly: m.ReadOnly})
		}
		return nil
	})
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE, syscall.SIGTERM) // Compose has reset all handlers
	if err != nil {
		return holder{}, fmt.Errorf("cannot reach the data of service %s, which has no container: %w", c.request.Service, err)
	}
	found, err := c.op.Boxd().ContainerInspect(ctx, name, client.ContainerInspectOptions{})
	return holder{InspectResponse: found.Container, isTemporary: true}, err
}

// mountOver returns the innermost mount that has a path, or the zero value. It fails for the mounts that boxd does not reach.
func (h holder) mountOver(name string) (over container.MountPoint, err error) {
	mounts := slices.Clone(h.Mounts)
	for _, target := range []string{"/dev", "/proc", "/sys"} {
		mounts = append(mounts, container.MountPoint{Type: mount.TypeTmpfs, Destination: target})
	}
	for target := range h.HostConfig.Tmpfs {
		mounts = append(mounts, container.MountPoint{Type: mount.TypeTmpfs, Destination: path.Clean(target)})
	}
	for _, m := range mounts {
		if spec.IsBelow(m.Destination, path.Clean(name)) && len(m.Destination) > len(over.Destination) {
			over = m
		}
	}
	if over.Type == mount.TypeTmpfs {
		return over, fmt.Errorf("%s exists only in memory, which cp does not reach; use 'appctl exec' with cat or tar", over.Destination)
	}
	return over, nil
}

// resolve returns the path that a symbolic link leads to, or else the same path.
func (c *copying) resolve(ctx context.Context, h holder, name string) (string, error) {
	found, err := c.op.Boxd().ContainerStatPath(ctx, h.ID, client.ContainerStatPathOptions{Path: name})
	if err == nil && found.Stat.Mode&fs.ModeSymlink != 0 {
		return found.Stat.LinkTarget, nil
	}
	if errdefs.IsNotFound(err) {
		err = nil
	}
	return name, err
}

func (c *copying) download(ctx context.Context, out io.Writer) error {
	h, err := c.source(ctx)
	if err != nil {
		return err
	}
	source := c.request.Path
	if c.request.FollowLink {
		source, err = c.resolve(ctx, h, source)
		if err != nil {
			return err
		}
	}
	if tarcopy.RootOf(source) == tarcopy.Content {
		source += "/."
	}
	if _, err := h.mountOver(source); err != nil {
		return err
	}
	found, err := c.op.Boxd().CopyFromContainer(ctx, h.ID, client.CopyFromContainerOptions{SourcePath: source})
	if errdefs.IsNotFound(err) {
		return fmt.Errorf("service %s has no %s", c.request.Service, source)
	}
	if err != nil {
		return err
	}
	defer func() { _ = found.Content.Close() }() // it was only read
	err = tarcopy.Write(out, tarcopy.RootOf(c.request.Path), func(visit tarcopy.Visitor) error { return tarcopy.Each(found.Content, found.Stat.Name, visit) })
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("cannot read all of %s; if the service is changing those files, stop it first, or use --snapshot", source)
	}
	return err
}

// source returns the container to download from.
func (c *copying) source(ctx context.Context) (h holder, err error) {
	all, err := c.holders(ctx)
	if err != nil {
		return h, err
	}
	if len(all) > 0 {
		return all[0], nil
	}
	if err := c.exclude(ctx); err != nil {
		return h, err
	}
	err = c.op.InTurn(ctx, func() (err error) {
		h, err = c.temporaryHolder(ctx)
		return err
	})
	return h, err
}
