package data

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// fetch stages the data of a snapshot, or of the latest.
func (r repository) fetch(ctx context.Context, id, cluster string) ([]arrival, error) {
	if err := r.openJournal(); err != nil { // for restic's containers
		return nil, err
	}
	all, err := r.snapshots(ctx)
	if err != nil {
		return nil, err
	}
	snapshot, err := owner{cluster, r.local.Group, r.service.Name}.choose(all, id)
	if err != nil {
		return nil, err
	}
	r.notef("restoring %s from the snapshot %.8s of %s", r.service.Name, snapshot.ID, runs.Format(snapshot.Time))
	size, err := decode[snapshotSize](ctx, r, "stats", snapshot.ID)
	if err != nil {
		return nil, err
	}
	facts, err := r.look(ctx, r.service)
	if err != nil {
		return nil, err
	}
	fill := r.fetchFiles
	if slices.Contains(snapshot.Paths, dumpInSnapshot) {
		fill = r.fetchDump
	}
	arrivals, err := fill(ctx, facts, snapshot, size.Bytes)
	if err != nil {
		return nil, err
	}
	for _, a := range arrivals {
		if err := atomicfile.SyncAll(filepath.Dir(a.staged)); err != nil {
			return nil, err
		}
	}
	return arrivals, nil
}

// download writes one path of a snapshot into a directory.
func (r repository) download(ctx context.Context, s transfer.Snapshot, name, dir string) error {
	const target = "/restore"
	mounts := []mount.Mount{bind(dir, path.Join(target, path.Dir(name)), false)}
	return r.restic(ctx, nil, mounts, "restore", s.ID, "--no-lock", "--target", target, "--include", name)
}

func (r repository) fetchFiles(ctx context.Context, facts *state.Facts, s transfer.Snapshot, bytes int64) ([]arrival, error) {
	wanted := facts.Services[0].Mounts
	var mounts []transfer.Mount
	for _, name := range s.Paths {
		at := slices.IndexFunc(wanted, func(m spec.Mount) bool { return name == filesInSnapshot+stagedName(m.Target) })
		if at < 0 {
			return nil, fmt.Errorf("the snapshot has %s, and the service no longer has that mount; restore with a Compose file that does", name)
		}
		mounts, bytes = append(mounts, transfer.Mount{Service: r.service.Name, Target: wanted[at].Target, Bytes: bytes}), 0
	}
	for _, target := range writableDirs(facts.Services[0]) {
		if !slices.ContainsFunc(mounts, func(m transfer.Mount) bool { return m.Target == target }) {
			r.notef("the snapshot has nothing of its own for %s, which stays as it is on this node", target)
		}
	}
	arrivals, err := r.expect(ctx, facts, mounts)
	if err != nil {
		return nil, err
	}
	for _, a := range arrivals {
		// restic gives the directory the mode that /backup had, so it gets one of its own.
		dir, err := r.stage(filepath.Dir(a.staged))
		if err != nil {
			return nil, err
		}
		if err := r.download(ctx, s, filesInSnapshot+stagedName(a.Target), dir); err != nil {
			return nil, err
		}
		if err := relocate(ctx, filepath.Join(dir, stagedName(a.Target)), a.staged); err != nil {
			return nil, err
		}
	}
	return arrivals, nil
}

func (r repository) fetchDump(ctx context.Context, facts *state.Facts, s transfer.Snapshot, bytes int64) ([]arrival, error) {
	if len(r.Restore) == 0 {
		return nil, errors.New("the snapshot is a dump, and the service has no restore command")
	}
	var mounts []transfer.Mount
	for _, target := range writableDirs(facts.Services[0]) {
		l, err := r.destination(ctx, facts, r.service.Name, target)
		if err != nil {
			return nil, err
		}
		mounts = append(mounts, l.Mount)
	}
	if len(mounts) == 0 {
		return nil, errors.New("the service has no volume or directory to load the dump into")
	}
	arrivals, err := r.expect(ctx, facts, mounts)
	if err != nil {
		return nil, err
	}
	dir, err := r.stage(r.local.Path())
	if err != nil {
		return nil, err
	}
	if err := requireSpace(map[string]int64{dir: 2 * bytes}); err != nil { // the dump, and what is made of it
		return nil, err
	}
	if err := r.download(ctx, s, dumpInSnapshot, dir); err != nil {
		return nil, err
	}
	return r.loadDump(ctx, dir, arrivals)
}

// writableDirs returns the targets at which a service has volumes and directories.
func writableDirs(s spec.Service) (targets []string) {
	for _, m := range s.Mounts {
		isFile := m.Volume == "" && isOtherThanDir(m.Path)
		if m.Shipped != "" {
			isFile = slices.ContainsFunc(s.Files, func(f project.File) bool { return f.Path == m.Shipped && !f.Mode.IsDir() })
		}
		if mayHaveData(s, m) && !m.ReadOnly && !isFile {
			targets = append(targets, m.Target)
		}
	}
	return targets
}
