package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/rewind"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// This file chooses the snapshots of a restore, and the definitions that come back with them.

const trustAdvice = "if nobody else can have written to the repository, add --trust-snapshot"

// A source is the snapshot that a service gets.
type source struct {
	transfer.Snapshot
	service   string
	isForeign bool                 // another cluster has made it
	written   *transfer.Definition // nil if nobody knows
}

func (r *restoration) chooseSnapshots(ctx context.Context) (sources []source, err error) {
	cluster, err := transfer.ClusterID(ctx, r.Store)
	if err != nil {
		return nil, err
	}
	lists, err := r.listSnapshots(ctx)
	if err != nil {
		return nil, err
	}
	isNamed := func(s transfer.Snapshot) bool { return s.HasID(r.Snapshot) }
	first := max(0, slices.IndexFunc(r.Services, func(name string) bool { return slices.ContainsFunc(lists[name], isNamed) }))
	var chosen []transfer.Snapshot
	for _, name := range slices.Concat(r.Services[first:], r.Services[:first]) {
		from, owner := source{service: name}, transfer.Owner{Cluster: cluster, Group: r.group, Service: name}
		if r.Snapshot == "" || len(chosen) == 0 {
			from.Snapshot, err = owner.Choose(lists[name], r.Snapshot)
		} else {
			from.Snapshot, err = owner.Companion(lists[name], chosen[0])
		}
		if err == nil && r.Snapshot == "" {
			err = r.checkFailedMigrations(ctx, owner.Own(lists[name]), from.Snapshot)
		}
		if err == nil {
			from.isForeign = from.Tag(transfer.ClusterTag) != cluster
			from.written, err = r.describe(ctx, from)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot restore service %s, so nothing has changed: %w", name, err)
		}
		r.sayf("service %s gets the data of %s", name, describeSnapshot(from.Snapshot))
		if from.Group != r.group || !slices.Contains(from.Tags, name) {
			r.warn(r.group, []string{fmt.Sprintf("that snapshot is not of %s/%s, but of another service or application (%q); 'nodectl group snapshots %[1]s' shows whose", r.group, name, from.Group)})
		}
		passed := slices.DeleteFunc(owner.Complete(lists[name]), func(s transfer.Snapshot) bool { return !s.HasPassed() })
		if from.Trial() != "" && !from.HasPassed() && len(passed) > 0 { // a corrected command may load it all the same
			r.sayf("if that fails, --snapshot takes the last one that has passed: %s", describeSnapshot(passed[len(passed)-1]))
		}
		sources, chosen = append(sources, from), append(chosen, from.Snapshot)
	}
	r.sayPoint(r.group, chosen)
	return sources, nil
}

// listSnapshots returns those in each service's repository. If a service has none to restore, it names the others.
func (r *restoration) listSnapshots(ctx context.Context) (map[string][]transfer.Snapshot, error) {
	lists := map[string][]transfer.Snapshot{}
	var failure error
	var others []string
	for _, e := range r.plan.entries(r.Services) {
		found, err := r.list(ctx, r.plan, e.Name, e.Home.Node)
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
	const format = "%w; nothing has changed; to restore the others, run 'nodectl group restore %s %s' with the same options"
	return nil, fmt.Errorf(format, failure, r.group, strings.Join(others, " "))
}

// checkFailedMigrations lets the operator choose if the latest snapshot may have what a failed migration has
// done, as that of a repeated deploy does. After a day, another backup counts as one of data that was accepted.
func (r *restoration) checkFailedMigrations(ctx context.Context, own []transfer.Snapshot, latest transfer.Snapshot) error {
	var failed rollout.Revision // the first since one that was done
	for _, old := range slices.Backward(r.Groups[r.group].Revisions) {
		if old.Time.After(latest.Time) {
			continue
		}
		if r.WasDone(r.group, old) {
			break
		}
		m, _ := r.manifest(ctx, r.group, old) // a deletion has none
		migrates := slices.ContainsFunc(m.Services, func(e project.Entry) bool { return e.Once && !m.Skips(e) })
		isRecent := latest.Tag(transfer.ByTag) == transfer.ByDeploy || latest.Time.Sub(old.Time) < 24*time.Hour
		if migrates && isRecent {
			failed = old
		}
	}
	for _, s := range slices.Backward(own) {
		if s.Time.Before(failed.Time) {
			const format = "its latest snapshot was taken after revision %d had failed, whose migration may have changed the data; restore the last one before that with --snapshot %.8s (%s), or the latest with --snapshot %.8s"
			return fmt.Errorf(format, failed.Number, s.ID, runs.Format(s.Time), latest.ID)
		}
	}
	return nil
}

// checkDirectory refuses to take a stale copy of a repository for the one that has the latest snapshot.
func (r *restoration) checkDirectory(ctx context.Context, e project.Entry, found []transfer.Snapshot, failure error) error {
	if !r.plan.parts[r.plan.index(e.Name)].Tasks().Backup.IsInDirectory() || r.Snapshot != "" {
		return nil
	}
	last, err := runs.Task{Group: r.group, Service: e.Name}.Read(ctx, r.Store)
	if err != nil || last.Node == e.Home.Node || !transfer.Lacks(found, last.Snapshot) {
		return err
	}
	const format = "the latest snapshot of service %s, of %s, is in a directory of %s; copy that repository to %s, or name an older snapshot with --snapshot"
	return errors.Join(failure, fmt.Errorf(format, e.Name, runs.Format(last.Snapshot), last.Node, e.Home.Node))
}

// describe goes by the group's history for a snapshot of release 0.5.0, which has no definition.
func (r *restoration) describe(ctx context.Context, from source) (*transfer.Definition, error) {
	if slices.Contains(from.Paths, transfer.DefinitionPath) {
		node := r.plan.entry(from.service).Home.Node
		if r.isOf050(node) {
			return nil, fmt.Errorf("a later release has made the snapshot %.8s; update %s first", from.ID, node)
		}
		reply, err := r.callOnce(ctx, r.group, node, transfer.Request{Verb: transfer.Describe, Services: r.plan.forRestic(from.service), Snapshot: from.ID})
		if err != nil && !r.DataOnly {
			return nil, fmt.Errorf("cannot read the definitions in the snapshot %.8s, which --data-only does without: %w", from.ID, err)
		}
		return reply.Definition, nil
	}
	for _, old := range slices.Backward(r.Groups[r.group].Revisions) {
		if r.WasDone(r.group, old) && old.Time.Before(from.Time) && !from.isForeign && from.Group == r.group {
			m, err := r.manifest(ctx, r.group, old)
			return &transfer.Definition{Revision: old.Number, Manifest: m, Services: r.servicesAt(ctx, r.group, old)}, err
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

func (p plan) rewindable() (all rewind.Services) {
	for i, s := range p.parts {
		all = append(all, rewind.Service{Entry: p.manifest.Services[i], Service: s})
	}
	return all
}

func (r *restoration) chooseDefinitions(ctx context.Context, sources []source) error {
	first, isNew := sources[0], r.InEffect(r.group).Digest == ""
	if !isNew {
		defer r.skipKnownMigrations(ctx)
	}
	for _, name := range r.plan.withBackups() {
		if isNew && !slices.Contains(r.Services, name) {
			r.sayf("service %s is not restored; 'nodectl group restore %s %[1]s' brings its data back", name, r.group)
		}
	}
	_, isRecorded := first.recorded(first.service)
	lacksDefinition := !isRecorded || first.Group != r.group || first.written.Revision == 0
	if isNew && (r.DataOnly || lacksDefinition || !first.isForeign) {
		r.skipMigrationsOfNewGroup(first)
	}
	switch {
	case r.DataOnly:
		r.sayf("all services keep their definitions")
		return nil
	case r.Draft.Text != nil && !isNew:
		r.sayf("the services get the definitions of the file")
		return nil
	case lacksDefinition:
		r.sayf("the snapshot has no definition of service %s, so its image and its restore command must still fit the data", first.service)
		return nil
	}
	if err := r.checkImages(ctx, sources); err != nil {
		return err
	}
	r.sayf("revision %d has written that data", first.written.Revision)
	then := r.servicesThen(ctx, sources)
	if first.isForeign || isNew {
		return r.rewind(r.onlyCode(then), r.Downgrade, r.plan.manifest.Source)
	}
	return r.rewind(then, r.Downgrade, r.sourceOr(ctx, first.written.Manifest.Source))
}

// checkImages refuses snapshots from both sides of an upgrade. The later image could migrate the earlier data again.
func (r *restoration) checkImages(ctx context.Context, sources []source) error {
	oldest := slices.MinFunc(sources, func(a, b source) int { return a.Time.Compare(b.Time) })
	for _, from := range sources {
		own, isKnown := from.recorded(from.service)
		if !isKnown || oldest.written == nil || oldest.written.Revision == from.written.Revision {
			continue
		}
		earlier, isKnown := oldest.recorded(from.service)
		for _, e := range oldest.written.Manifest.Services {
			if e.Name == from.service && !isKnown {
				earlier, _ = r.parts(r.group).service(ctx, e.Part) // it may have left the history
			}
		}
		if earlier.Name != "" && earlier.ImageDigest() != own.ImageDigest() {
			const format = "service %s got another image between the snapshot of %s and its own; restore both from before that with --snapshot %.8s, or keep the present definitions with --data-only"
			return fmt.Errorf(format, from.service, oldest.service, oldest.ID)
		}
	}
	return nil
}

// sourceOr returns the part with some Compose files if the store still has it, and else that of the plan.
func (r *restoration) sourceOr(ctx context.Context, id string) string {
	if _, err := r.parts(r.group).read(ctx, id); err != nil {
		return r.plan.manifest.Source
	}
	return id
}

// servicesThen returns those of the first snapshot's revision. A snapshot has the definitions of its own node, and the
// store may have the others. One that cannot be had stays as it is now.
func (r *restoration) servicesThen(ctx context.Context, sources []source) (then rewind.Services) {
	for _, e := range sources[0].written.Manifest.Services {
		s, _ := r.parts(r.group).service(ctx, e.Part) // it may have left the history
		for _, from := range sources {
			recorded, exists := from.recorded(e.Name)
			isOwn := from.service == e.Name
			if exists && (isOwn || !slices.Contains(r.Services, e.Name) && from.written.Revision == sources[0].written.Revision) {
				s = recorded
			}
		}
		if s.Name != "" && r.hasImages(ctx, s.WithBackupOf(project.Service{})) {
			then = append(then, rewind.Service{Entry: e, Service: s})
		} else if now, exists := r.plan.rewindable().Find(e.Name); exists {
			r.sayf("service %s cannot go back: the cluster does not have its definition or its built image of then", e.Name)
			then = append(then, now)
			if now.Once && len(r.plan.uncovered(e.Name, r.Services)) == 0 { // otherwise it sets up volumes of its own
				r.skip(e.Name)
			}
		}
	}
	return then
}

// hasImages reports whether the replicas have those of a service that no registry has.
func (r *restoration) hasImages(ctx context.Context, s project.Service) bool {
	missing := blobsOf(s)
	drop := func(m project.Manifest) {
		for _, e := range m.Services {
			missing = slices.DeleteFunc(missing, func(digest string) bool { return slices.Contains(e.Blobs, digest) })
		}
	}
	drop(r.plan.manifest)
	for _, old := range r.Groups[r.group].Revisions {
		if len(missing) > 0 {
			m, _ := r.manifest(ctx, r.group, old) // then they count as missing
			drop(m)
		}
	}
	return len(missing) == 0
}

// onlyCode is for another cluster, whose addresses and passwords must not replace this one's. A migration
// whose files or command are not those of then is left for the next deploy.
func (r *restoration) onlyCode(then rewind.Services) (all rewind.Services) {
	for _, s := range r.plan.rewindable() {
		old, existed := then.Find(s.Name)
		if s.Once && (!existed || !reflect.DeepEqual(s.Sums(), old.Sums())) {
			r.skip(s.Name)
		}
		if !existed {
			all = append(all, s)
			continue
		}
		earlier := s.WithCodeOf(old)
		switch {
		case r.TrustsSnapshot || len(r.known.Unknown(earlier.Service)) == 0:
			s = earlier
		case s.Once:
			r.skip(s.Name)
		default:
			s = s.WithImageOf(old)
			r.sayf("service %s keeps its present command; --trust-snapshot takes that of the snapshot", s.Name)
		}
		all = append(all, s)
	}
	return all
}

// rewind changes the plan's services, and says how. source has the Compose files of then.
func (r *restoration) rewind(then rewind.Services, downgrade []string, source string) error {
	request := rewind.Request{Now: r.plan.rewindable(), Then: then, Restored: r.Services, IsWhole: r.isWhole, Downgrade: downgrade}
	merged, err := request.Merge()
	if err != nil {
		return err
	}
	for _, s := range merged {
		if keys := r.known.Unknown(s.Service); len(keys) > 0 && !r.TrustsSnapshot && !r.Undo {
			const format = "the snapshot defines service %s in a way that the cluster does not know (%s); keep the present definitions with --data-only or, %s"
			return fmt.Errorf(format, s.Name, strings.Join(keys, ", "), trustAdvice)
		}
	}
	changes := request.Changes(merged)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		r.sayf("service %s %s", name, changes[name])
	}
	for _, s := range request.Now {
		for _, data := range s.Data {
			if !slices.ContainsFunc(merged, func(next rewind.Service) bool { return slices.Contains(next.Data, data) }) {
				r.sayf("service %s no longer uses %s, which stays on its node", s.Name, data)
			}
		}
	}
	p := &r.plan
	if len(changes) > 0 && slices.EqualFunc(merged, then, rewind.Service.RunsLike) {
		p.manifest.Source = source
	}
	p.manifest.Services, p.parts = nil, nil
	for _, s := range merged {
		if s.Entry.Part == "" {
			s.Entry, err = r.parts(r.group).entryFor(s.Service, s.Entry.Placement)
			if err != nil {
				return err
			}
		}
		if _, exists := request.Now.Find(s.Name); !exists && r.To != "" {
			first, _ := merged.Find(r.Services[0])
			s.Entry.Constraints = first.Entry.Constraints
		}
		p.manifest.Services, p.parts = append(p.manifest.Services, s.Entry), append(p.parts, s.Service)
	}
	p.draft.Text = p.manifest.Encode()
	return nil
}

func (r *restoration) skip(migration string) {
	if !slices.Contains(r.SkipMigrations, migration) {
		r.SkipMigrations = append(r.SkipMigrations, migration)
		r.sayf("the migration %s does not run", migration)
	}
}

// skipMigrationsOfNewGroup leaves one to run only if it is that of another cluster's snapshot, or if it has to fill volumes of its own.
func (r *restoration) skipMigrationsOfNewGroup(from source) {
	for _, s := range r.plan.parts {
		old, _ := from.recorded(s.Name)
		setsUp := from.isForeign && isSameCode(old, s)
		fillsVolumes := slices.ContainsFunc(r.plan.uncovered(s.Name, r.Services), func(data string) bool { return strings.HasPrefix(data, "the volume ") })
		if s.Once && !setsUp && !fillsVolumes {
			r.skip(s.Name)
		}
	}
}

// skipKnownMigrations leaves one to run only if the operator's file is the first to have it, or if it has to fill empty volumes.
func (r *restoration) skipKnownMigrations(ctx context.Context) {
	known := slices.Concat(r.servicesAt(ctx, r.group, r.InEffect(r.group)), r.servicesAt(ctx, r.group, r.Groups[r.group].Latest()))
	for _, s := range r.plan.parts {
		isKnown := r.Draft.Text == nil || slices.ContainsFunc(known, func(old project.Service) bool {
			return old.Summary() == s.Summary() && old.ImageDigest() == s.ImageDigest()
		})
		if s.Once && isKnown && !slices.Contains(r.EmptyVolumes, s.Name) {
			r.skip(s.Name)
		}
	}
}
