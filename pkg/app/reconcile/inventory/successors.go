package inventory

import (
	"context"
	"fmt"
	"io/fs"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/containerfs"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file compares the files that a container has in no mount with what its successor gets and writes.

// filesOf returns a tree without files for a container that is gone.
func filesOf(ctx context.Context, boxd client.ContainerAPIClient, c *state.Container) (containerfs.FS, error) {
	found, err := boxd.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil && !errdefs.IsNotFound(err) {
		return containerfs.FS{}, fmt.Errorf("cannot inspect the container %.12s: %w", c.ID, err)
	}
	return containerfs.Of(found.Container, c.Mounts), nil
}

// MarkDiscards adds to the steps of a preview what becomes of the data in no mount. It looks only into the containers that go.
func MarkDiscards(ctx context.Context, boxd client.ContainerAPIClient, f *state.Facts, p decide.Plan) error {
	for i, planned := range p.Steps {
		s, _ := p.Find(planned.Service)
		for _, c := range outgoing(f, p, planned.Service) {
			files, err := filesOf(ctx, boxd, c)
			if err != nil {
				return err
			}
			fills := lists.Filter(p.Record.Trial.Successions[s.Name].Fills, func(target string) bool { return hasFiles(ctx, files, target) })
			for _, target := range fills {
				p.Steps[i].Text += "; its files at " + target + " are copied into the new mount"
			}
			all := slices.Concat(planned.Step.Discards, discardsOf(ctx, files, c, s, fills))
			planned.Step.Discards = slices.Compact(slices.Sorted(slices.Values(all))) // the order by size would differ between two plans
		}
	}
	return nil
}

// discardsOf describes the data in no mount that the successor of a container will lack. In doubt there is some.
func discardsOf(ctx context.Context, files containerfs.FS, c *state.Container, next spec.Service, fills []string) (all []string) {
	found, isPartial := findUnmounted(ctx, thoroughWalk, files, c.Mounts, slices.Concat(next.Disposable, fills)...)
	for _, u := range found {
		if u.isCertain {
			all = append(all, describeUnmounted(u.path))
		}
	}
	if isPartial && len(all) == 0 {
		return []string{"files that are too many to look at"}
	}
	for _, m := range next.Mounts {
		isLeftOut := isBelowAny(fills, m.Target) && !slices.Contains(fills, m.Target) // by the fill of the mount around it
		if isLeftOut && mayHaveData(m.Target) && !isBelowAny(next.Disposable, m.Target) && hasFiles(ctx, files, m.Target) {
			all = append(all, m.Target)
		}
	}
	return all
}

// outgoing returns the containers that a service which stays loses by a plan, also those of its application's former name.
func outgoing(f *state.Facts, p decide.Plan, service string) state.Containers {
	u, isUpdated := lists.Find(p.Updates, func(u decide.Update) bool { return u.Service.Name == service })
	switch {
	case !isUpdated, u.Service.Once:
		return nil
	case u.Step.Action == project.Replace:
		return f.Containers.Of(service)
	}
	former := f.Others.Of(service).Where(func(c *state.Container) bool {
		return c.Group != "" && c.Group == u.Service.Consent.Adopt && !c.IsOneOff
	})
	return append(former, u.Remove...)
}

// hasFiles reports whether a container has written a file somewhere in a directory.
func hasFiles(ctx context.Context, files containerfs.FS, dir string) (found bool) {
	enters := func(name string) bool { return !found && spec.Overlap(dir, name) }
	files.Walk(ctx, enters, func(name string, _ fs.FileInfo) { found = found || name != dir && spec.IsBelow(dir, name) })
	return found
}

// Fill copies what Keep has kept of a container's predecessor into the mounts that a succession names. It returns the
// targets that have got files. The container has never run. After a failure it may be repeated.
func Fill(ctx context.Context, l projectdir.Local, c *state.Container, from state.Succession) (filled []string, err error) {
	kept := containerfs.OfDir(straysPath(l, c.Service, from.Container))
	for _, m := range c.Mounts {
		if !slices.Contains(from.Fills, m.Target) || !hasFiles(ctx, kept, m.Target) {
			continue
		}
		isInNoOtherMount := func(name string, _ bool) bool { return !slices.Contains(c.Targets, name) }
		if err := kept.Copy(ctx, m.Target, m.Path, isInNoOtherMount); err != nil {
			return nil, fmt.Errorf("cannot copy the old container's files at %s into %s: %w", m.Target, m, err)
		}
		if err := atomicfile.SyncAll(m.Path); err != nil {
			return nil, err
		}
		filled = append(filled, m.Target)
	}
	return filled, nil
}

// NewDatabase returns the path of a database that a container has in no mount or in a new anonymous volume, and that its
// predecessor did not have, or "".
func NewDatabase(ctx context.Context, boxd client.ContainerAPIClient, l projectdir.Local, c *state.Container, from state.Succession) (found string, err error) {
	files, err := filesOf(ctx, boxd, c)
	if err != nil {
		return "", err
	}
	kept := containerfs.OfDir(straysPath(l, c.Service, from.Container))
	targets := lists.Map(c.Mounts, func(m spec.MountedPlace) string { return m.Target })
	var newVolumes []string
	for _, m := range c.Mounts {
		if m.IsAnonymous() && slices.Contains(from.NewVolumes, m.Target) {
			newVolumes = append(newVolumes, files.Resolve(m.Target))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, quickWalk) // the next check looks again
	defer cancel()
	walkData(ctx, files, targets, disposableOf(l, c.Service), func(name string, _ fs.FileInfo) {
		if found == "" && isDatabase(files, name) && kept.Stat(name) == nil {
			found = describeUnmounted(name)
		}
	}, newVolumes...)
	return found, nil
}
