package facts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// This file chooses the snapshots of a restore.

const trustAdvice = "if nobody else can have written to the repository, add --trust-snapshot"

// A source is the snapshot that a service gets.
type source struct {
	transfer.Snapshot
	service   string
	isForeign bool                 // another cluster has made it
	written   *transfer.Definition // nil if nobody knows
}

func (r *restoration) chooseSnapshots(ctx context.Context) (sources []source, err error) {
	cluster, err := transfer.ClusterID(ctx, r.Status.Store)
	if err != nil {
		return nil, err
	}
	lists, err := r.listSnapshots(ctx)
	if err != nil {
		return nil, err
	}
	isNamed := func(s transfer.Snapshot) bool { return s.HasID(r.Snapshot) }
	first := max(0, slices.IndexFunc(r.restored, func(name string) bool { return slices.ContainsFunc(lists[name], isNamed) }))
	var chosen []transfer.Snapshot
	for _, name := range slices.Concat(r.restored[first:], r.restored[:first]) {
		from, owner := source{service: name}, transfer.Owner{Cluster: cluster, Group: r.group, Service: name}
		if r.Snapshot == "" || len(chosen) == 0 {
			from.Snapshot, err = owner.Choose(lists[name], r.Snapshot)
		} else {
			from.Snapshot, err = owner.Companion(lists[name], chosen[0])
		}
		if err == nil && r.Snapshot == "" {
			err = r.checkLatest(ctx, owner.Own(lists[name]), from.Snapshot)
		}
		if err == nil {
			from.isForeign = from.Tag(transfer.ClusterTag) != cluster
			from.written, err = r.describe(ctx, from)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot restore service %s, so nothing has changed: %w", name, err)
		}
		r.notef("service %s gets the data of %s", name, DescribeSnapshot(from.Snapshot))
		if from.Group != r.group || !slices.Contains(from.Tags, name) {
			r.Warnf("%s: that snapshot is not of %[1]s/%s, but of another service or application (%q); %s shows whose", r.group, name, from.Group, r.Words.Quote("snapshots", r.group))
		}
		passed := slices.DeleteFunc(owner.Complete(lists[name]), func(s transfer.Snapshot) bool { return !s.HasPassed() })
		if from.Trial() != "" && !from.HasPassed() && len(passed) > 0 { // a corrected command may load it all the same
			r.notef("if that fails, --snapshot takes the last one that has passed: %s", DescribeSnapshot(passed[len(passed)-1]))
		}
		sources, chosen = append(sources, from), append(chosen, from.Snapshot)
	}
	if point := DescribePoint(chosen); point != "" {
		r.notef("%s", point)
	}
	return sources, nil
}

// listSnapshots returns those in each service's repository. If a service has none to restore, it names the others.
func (r *restoration) listSnapshots(ctx context.Context) (map[string][]transfer.Snapshot, error) {
	lists := map[string][]transfer.Snapshot{}
	var failure error
	var others []string
	for _, e := range r.project.Entries(r.restored) {
		found, err := r.list(ctx, r.project, e.Name, e.Home.Node)
		err = cmp.Or(r.checkDirectory(ctx, e, found, err), err)
		owner := transfer.Owner{Group: r.group, Service: e.Name}
		switch {
		case err != nil:
		case len(found) == 0:
			err = fmt.Errorf("service %s has no snapshot", e.Name)
		case r.Snapshot == "" && len(owner.Complete(found)) == 0:
			_, err = owner.Choose(found, "")
		default:
			others = append(others, e.Name)
		}
		lists[e.Name], failure = found, cmp.Or(failure, err)
	}
	switch {
	case failure == nil:
		return lists, nil
	case len(others) == 0:
		return nil, fmt.Errorf("%w; nothing has changed", failure)
	}
	const format = "%w; nothing has changed; to restore the others, run %s with the same options"
	return nil, fmt.Errorf(format, failure, r.Words.Quote("restore", r.group, others...))
}

// checkLatest lets the operator choose if the latest snapshot may have what a bad upgrade has done to the data.
func (r *restoration) checkLatest(ctx context.Context, own []transfer.Snapshot, latest transfer.Snapshot) error {
	bad, why := r.failedMigration(ctx, latest), "was taken after revision %d had failed, whose migration may have changed the data"
	if bad.Number == 0 {
		bad, why = r.revokedUpgrade(ctx, latest), "was taken under an image that was rolled back, and that may have changed the data since revision %d"
	}
	for _, s := range slices.Backward(own) {
		if s.Time.Before(bad.Time) {
			const format = "its latest snapshot %s; restore the last one before that with --snapshot %.8s (%s), or the latest with --snapshot %.8s"
			return fmt.Errorf(format, fmt.Sprintf(why, bad.Number), s.ID, runs.Format(s.Time), latest.ID)
		}
	}
	return nil
}

// revokedUpgrade returns the revision that has brought one of the images of a snapshot's time, if that service has since
// gone back to the image that it had before. A rollback takes such a snapshot itself.
func (r *restoration) revokedUpgrade(ctx context.Context, latest transfer.Snapshot) (upgrade rollout.Revision) {
	history := r.Groups[r.group]
	number, _ := strconv.Atoi(latest.Tag(transfer.RevisionTag)) // release 0.5.0 has recorded none
	written, exists := history.Find(number)
	if !exists || written.Time.After(latest.Time) { // the group has been erased since
		return upgrade
	}
	then, now := r.imagesAt(ctx, written), r.imagesAt(ctx, history.Latest())
	maps.DeleteFunc(then, func(service, image string) bool { return now[service] == "" || now[service] == image })
	for _, old := range slices.Backward(history.Revisions) {
		if old.Number > number || len(then) == 0 {
			continue
		}
		images := r.imagesAt(ctx, old)
		for service := range then {
			if images[service] == now[service] {
				return upgrade
			}
		}
		upgrade = old
	}
	return rollout.Revision{}
}

// imagesAt returns the image of each service.
func (r *restoration) imagesAt(ctx context.Context, revision rollout.Revision) map[string]string {
	images := map[string]string{}
	for _, s := range r.ServicesAt(ctx, r.group, revision) {
		if len(s.Images) > 0 {
			images[s.Name] = s.Images[0].Pinned
		}
	}
	return images
}

// failedMigration returns the first revision with a migration that has failed before a snapshot, since one that was done.
// After a day, a backup that is not that of a repeated deploy counts as one of data that was accepted.
func (r *restoration) failedMigration(ctx context.Context, latest transfer.Snapshot) (failed rollout.Revision) {
	for _, old := range slices.Backward(r.Groups[r.group].Revisions) {
		if old.Time.After(latest.Time) {
			continue
		}
		if r.WasDone(r.group, old) {
			break
		}
		m, _ := r.Manifest(ctx, r.group, old) // a deletion has none
		migrates := slices.ContainsFunc(m.Services, func(e project.Entry) bool { return e.Once && !m.Skips(e) })
		isRecent := latest.Tag(transfer.ByTag) == transfer.ByDeploy || latest.Time.Sub(old.Time) < 24*time.Hour
		if migrates && isRecent {
			failed = old
		}
	}
	return failed
}

// checkDirectory refuses to take a stale copy of a repository for the one that has the latest snapshot.
func (r *restoration) checkDirectory(ctx context.Context, e project.Entry, found []transfer.Snapshot, failure error) error {
	if !r.project.Services[r.project.Index(e.Name)].Tasks().Backup.IsInDirectory() || r.Snapshot != "" {
		return nil
	}
	last, err := runs.Task{Group: r.group, Service: e.Name}.Read(ctx, r.Status.Store)
	if err != nil || last.Node == e.Home.Node || !transfer.Lacks(found, last.Snapshot) {
		return err
	}
	const format = "the latest snapshot of service %s, of %s, is in a directory of %s; copy that repository to %s, or name an older snapshot with --snapshot"
	return errors.Join(failure, fmt.Errorf(format, e.Name, runs.Format(last.Snapshot), last.Node, e.Home.Node))
}

// describe goes by the group's history for a snapshot of release 0.5.0, which has no definition.
func (r *restoration) describe(ctx context.Context, from source) (*transfer.Definition, error) {
	if slices.Contains(from.Paths, transfer.DefinitionPath) {
		node := r.project.Entry(from.service).Home.Node
		if r.IsOf050(node) {
			return nil, fmt.Errorf("a later release has made the snapshot %.8s; update %s first", from.ID, node)
		}
		reply, err := r.Call(ctx, r.group, node, transfer.Request{Verb: transfer.Describe, Services: onlyRepository(r.project, from.service), Snapshot: from.ID})
		if err != nil && !r.DataOnly {
			return nil, fmt.Errorf("cannot read the definitions in the snapshot %.8s, which --data-only does without: %w", from.ID, err)
		}
		return reply.Definition, nil
	}
	for _, old := range slices.Backward(r.Groups[r.group].Revisions) {
		if r.WasDone(r.group, old) && old.Time.Before(from.Time) && !from.isForeign && from.Group == r.group {
			m, err := r.Manifest(ctx, r.group, old)
			return &transfer.Definition{Revision: old.Number, Manifest: m, Services: r.ServicesAt(ctx, r.group, old)}, err
		}
	}
	return nil, nil
}

// recorded returns a service as it was when the snapshot was made.
func (from source) recorded(name string) (project.Service, bool) {
	if from.written != nil {
		if at := slices.IndexFunc(from.written.Services, func(s project.Service) bool { return s.Name == name && len(s.Images) > 0 }); at >= 0 {
			return from.written.Services[at], true
		}
	}
	return project.Service{}, false
}

// withCommands returns a service with the restore command that goes with the snapshot's dump. While the
// dump command is the same, that is the present one, which may have been corrected.
func (from source) withCommands(s project.Service) project.Service {
	old, _ := from.recorded(cmp.Or(from.Tags...))
	now, then := *s.Tasks().Backup, old.Tasks().Backup
	if then == nil || len(then.Dump) == 0 || slices.Equal(now.Dump, then.Dump) {
		return s
	}
	now.Dump, now.Restore = then.Dump, then.Restore
	s.Hidden = slices.Concat(s.Hidden, old.Hidden)
	return s.WithBackup(now)
}
