package observe

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/containerfs"
	"github.com/corebox-os/corebox/pkg/app/backup/dbfile"
	"github.com/corebox-os/corebox/pkg/app/reconcile/shipping"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file finds the containers that may have a database's journal beside a mounted file.

// IsFile reports whether a path is a regular file.
func IsFile(name string) bool {
	info, err := os.Lstat(name)
	return err == nil && info.Mode().IsRegular()
}

// isWritableFile reports whether a mount is a single file that may be a database.
func isWritableFile(p spec.MountedPlace) bool { return !p.ReadOnly && IsFile(p.Path) }

// JournaledMounts returns the mounts of a container beside which it has a journal with content.
func (o Observer) JournaledMounts(ctx context.Context, c *state.Container) ([]spec.MountedPlace, error) {
	if !slices.ContainsFunc(c.Mounts, isWritableFile) {
		return nil, nil
	}
	found, err := o.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if errdefs.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot inspect the container %s: %w", c.Name, err)
	}
	return journaled(found.Container, c.Mounts), nil
}

func journaled(c container.InspectResponse, mounts []spec.MountedPlace) []spec.MountedPlace {
	files := state.Without(mounts, func(m spec.MountedPlace) bool { return !isWritableFile(m) })
	if len(files) == 0 {
		return nil
	}
	tree := containerfs.Of(c, mounts)
	return state.Without(files, func(m spec.MountedPlace) bool { return !dbfile.View{FS: tree, Target: m.Target}.HasJournal() })
}

// MountedFile returns a file of the node with all containers that can write to it, whatever their projects.
func (o Observer) MountedFile(ctx context.Context, name string) (dbfile.File, error) {
	file := dbfile.File{Path: name}
	all, err := o.Engine.ContainerList(ctx, client.ContainerListOptions{All: true})
	if err != nil {
		return file, fmt.Errorf("cannot list the containers: %w", err)
	}
	v, err := o.withVolumes(ctx)
	if err != nil {
		return file, err
	}
	for _, summary := range all.Items {
		mayHaveIt := slices.ContainsFunc(summary.Mounts, func(m container.MountPoint) bool {
			return m.RW && spec.IsBelow(v.locate(spec.MountedPlace{Source: m.Source, Volume: m.Name}).Path, name) // a list has no subpaths
		})
		if !mayHaveIt {
			continue
		}
		found, err := o.Engine.ContainerInspect(ctx, summary.ID, client.ContainerInspectOptions{})
		if errdefs.IsNotFound(err) {
			continue
		}
		if err != nil {
			return file, fmt.Errorf("cannot inspect the container %.12s: %w", summary.ID, err)
		}
		file.Views = append(file.Views, viewsOf(found.Container, v.inspected(found.Container).Mounts, name)...)
	}
	return file, nil
}

// MountsOf returns the volumes and bind mounts of a container.
func (o Observer) MountsOf(ctx context.Context, c container.InspectResponse) ([]spec.MountedPlace, error) {
	v, err := o.withVolumes(ctx)
	if err != nil {
		return nil, err
	}
	return v.inspected(c).Mounts, nil
}

// withVolumes returns an observation that can only locate places.
func (o Observer) withVolumes(ctx context.Context) (v observation, err error) {
	v = o.begin(spec.Request{})
	v.Volumes, err = Volumes(ctx, o.Engine)
	return v, err
}

// viewsOf returns a view for each target at which a container can write to a file.
func viewsOf(c container.InspectResponse, mounts []spec.MountedPlace, name string) (views []dbfile.View) {
	for _, m := range mounts {
		if m.Path != name || m.ReadOnly {
			continue
		}
		view := dbfile.View{ID: c.ID, FS: containerfs.Of(c, mounts), Target: m.Target}
		view.Started, _ = time.Parse(time.RFC3339Nano, c.State.StartedAt) // zero if it never ran
		if !c.State.Running && !c.State.Restarting {
			view.Exited, _ = time.Parse(time.RFC3339Nano, c.State.FinishedAt) // zero if it never ran
		}
		views = append(views, view)
	}
	return views
}

// noteJournals counts a file of the project as written if all its changes are still in a journal.
func (v observation) noteJournals(tree *shipping.Tree) {
	for i, c := range v.Containers {
		for _, m := range journaled(v.Engine.Containers[i], c.Mounts) {
			if m.Shipped != "" {
				tree.NoteWritten(m.Shipped)
			}
		}
	}
}

// IsWritten reports whether a service has written to a file of the project, for the facts of Places.
func (o Observer) IsWritten(ctx context.Context, f *state.Facts, p spec.MountedPlace) (bool, error) {
	tree, err := shipping.Open(f)
	if err != nil {
		return false, err
	}
	if tree.IsWritten(p.Shipped) {
		return true, nil
	}
	file, err := o.MountedFile(ctx, p.Path)
	return file.HasJournal(), err
}
