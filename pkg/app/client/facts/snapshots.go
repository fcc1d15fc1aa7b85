package facts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/internal/rewind"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file chooses the snapshots of a restore.

// A source is the snapshot that a service gets.
type source struct {
	transfer.Snapshot
	service   string
	isNamed   bool
	isForeign bool                 // another cluster has made it
	written   *transfer.Definition // nil if nobody knows
	listed    []transfer.Snapshot  // see transfer.Request
}

// chooseSnapshots returns the named snapshot first. It takes the services that it leaves out from r.restored.
func (r *restoration) chooseSnapshots(ctx context.Context) (sources []source, err error) {
	cluster, err := r.Cluster.ID(ctx)
	if err != nil {
		return nil, err
	}
	listings, err := r.listSnapshots(ctx)
	if err != nil {
		return nil, err
	}
	names, picks, err := r.pick(ctx, cluster, listings)
	if err != nil {
		return nil, err
	}
	var chosen []transfer.Snapshot
	for _, name := range names {
		from := source{Snapshot: picks[name].Snapshot, service: name, isNamed: picks[name].IsNamed}
		isTooNew := r.Snapshot != "" && len(sources) > 0 && sources[0].predates(name)
		if (from.ID == "" || isTooNew) && r.mayLeaveOut(name) && len(r.restored) > 1 {
			r.leaveOut(name, fmt.Sprintf("has no snapshot that goes with %.8s", r.Snapshot))
			continue
		}
		if from.ID == "" {
			const format = "cannot restore service %s, so nothing has changed: it has no snapshot that goes with %.8s; name the services to restore"
			return nil, fmt.Errorf(format, name, r.Snapshot)
		}
		from.isForeign = from.Tag(transfer.ClusterTag) != cluster
		from.written, err = r.describe(ctx, from)
		if err != nil {
			return nil, fmt.Errorf("cannot restore service %s, so nothing has changed: %w", name, err)
		}
		own := ofService(r.saved(), name, listings[name])
		if r.From == "" { // otherwise the node that gets the data may not have reached the repository yet
			from.listed = slices.DeleteFunc(slices.Clone(own), func(s transfer.Snapshot) bool { return s.ID != from.ID && !s.HasDump() })
			r.noteOrigin(name, picks[name].Origin)
		}
		r.noteSource(from, transfer.Owner{Group: r.owner(), Service: name}.Complete(own))
		sources, chosen = append(sources, from), append(chosen, from.Snapshot)
	}
	if point := DescribePoint(chosen); point != "" {
		r.notef("%s", point)
	}
	return sources, nil
}

// pick returns the restored services, first those whose snapshots the operator has named.
func (r *restoration) pick(ctx context.Context, cluster string, listings map[string][]transfer.Snapshot) (names []string, picks map[string]backupset.Pick, err error) {
	q, err := r.query(ctx, cluster, listings)
	if err != nil {
		return nil, nil, err
	}
	choice, err := backupset.Choose(q)
	if doubt, isInDoubt := errors.AsType[*backupset.Doubt](err); isInDoubt {
		const format = "cannot restore service %s, so nothing has changed: %w"
		return nil, nil, fmt.Errorf(format, doubt.Service, r.choice().CheckCandidates(q.Sources[0].Owner.Cluster, doubt.Candidates))
	}
	if errors.Is(err, backupset.ErrUnknown) {
		err = fmt.Errorf("%w; %s", err, adviseOnSnapshots)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot restore, so nothing has changed: %w", err)
	}
	for _, note := range choice.Notes {
		r.notef("%s", note)
	}
	picks = map[string]backupset.Pick{}
	var others []string
	for i, name := range r.restored {
		picks[name] = choice.Picks[i]
		if picks[name].IsNamed {
			names = append(names, name)
		} else {
			others = append(others, name)
		}
	}
	return append(names, others...), picks, nil
}

const adviseOnSnapshots = "'appctl snapshots' lists those that --snapshot takes"

func (r *restoration) query(ctx context.Context, cluster string, listings map[string][]transfer.Snapshot) (q backupset.Query, err error) {
	var repositories []plan.Repository
	isNumber := false
	for _, name := range r.restored {
		from := backupset.Source{Owner: transfer.Owner{Cluster: cluster, Group: r.owner(), Service: name}, Listing: listings[name]}
		from.Owner.Cluster, err = r.makerOf(ctx, from.Owner, from.Listing)
		if err != nil {
			return q, err
		}
		if r.Snapshot == "" {
			from.Past = r.pastFor(ctx, from)
		}
		q.Sources = append(q.Sources, from)
		repositories = append(repositories, plan.Repository{Service: name, Snapshots: ofService(r.saved(), name, from.Listing), IsShared: r.inherits(name)})
		isNumber = isNumber || backupset.NumberIn(from.Listing, r.Snapshot) > 0
	}
	if r.Snapshot != "" {
		q.Named = []string{r.Snapshot}
	}
	if r.Snapshot == "" || isNumber {
		return q, nil
	}
	at, err := r.choice().IndexOfNamed(repositories)
	if named, unknown := backupset.Find(repositories[at].Snapshots, r.Snapshot); unknown == nil { // it may have had other names then
		q.Sources[at].Owner.Group, q.Sources[at].Owner.Service = named.Group, named.Service()
	}
	return q, err
}

// noteOrigin is for the record of the service's next backup.
func (r *restoration) noteOrigin(service string, o backupset.Origin) {
	if r.change.Origins == nil {
		r.change.Origins = map[string]backupset.Origin{}
	}
	r.change.Origins[service] = o
}

// makerOf returns the ID under which this cluster has made a service's last backup. A recovery of the quorum changes the ID,
// but keeps the record of that backup.
func (r *restoration) makerOf(ctx context.Context, owner transfer.Owner, all []transfer.Snapshot) (string, error) {
	if len(owner.Own(all)) > 0 {
		return owner.Cluster, nil
	}
	last, err := r.Cluster.LastRun(ctx, runs.BackupOf(r.owner(), r.saved().Services[r.saved().Index(owner.Service)]))
	for _, s := range owner.Complete(all) {
		if s.Time.Equal(last.Snapshot) {
			return s.Tag(transfer.ClusterTag), nil
		}
	}
	return owner.Cluster, err
}

// noteSource takes the complete snapshots of the same service.
func (r *restoration) noteSource(from source, all []transfer.Snapshot) {
	r.notef("service %s gets the data of %s%s", from.service, DescribeSnapshot(from.Snapshot), r.ofOrigin())
	if from.Group != r.owner() || !slices.Contains(from.Tags, from.service) {
		r.warnf("%s: that snapshot is not of %s/%s, but of another service or application (%q); %s shows whose", r.group, r.owner(), from.service, from.Group, r.Catalog.Words.Quote("snapshots", r.owner()))
	}
	passed := slices.DeleteFunc(all, func(s transfer.Snapshot) bool { return !s.HasPassed() || s.ID == from.ID })
	if len(passed) == 0 {
		return
	}
	last := passed[len(passed)-1]
	r.change.Proved[from.service] = last
	if from.Trial() != "" && !from.HasPassed() { // a corrected command may load it all the same
		r.notef("if that fails, --snapshot takes the last one that has passed: %s", DescribeSnapshot(last))
	}
}

func (r *restoration) inherits(name string) bool {
	return r.saved().Services[r.saved().Index(name)].Tasks().Backup.IsInherited
}

// mayLeaveOut reports whether the others are restored if a service has no snapshot. Nobody has asked for the backups of such a service.
func (r *restoration) mayLeaveOut(name string) bool {
	return r.inherits(name) && !slices.Contains(r.change.Intent.Services, name)
}

func (r *restoration) leaveOut(name, why string) {
	r.restored = slices.DeleteFunc(slices.Clone(r.restored), func(other string) bool { return other == name })
	r.notef("service %s %s, so it is not restored", name, why)
}

// predates reports whether the snapshot is of a revision that did not have a service.
func (from source) predates(name string) bool {
	isKnown := from.written != nil && len(from.written.Manifest.Services) > 0
	return isKnown && !slices.ContainsFunc(from.written.Manifest.Services, func(e project.Entry) bool { return e.Name == name })
}

// listSnapshots returns the snapshots in each service's repository. If a service that it cannot leave out has none, it names the others.
func (r *restoration) listSnapshots(ctx context.Context) (map[string][]transfer.Snapshot, error) {
	listings := map[string][]transfer.Snapshot{}
	var failure, lack error
	var others []string
	for _, e := range r.saved().Entries(r.restored) {
		all, err := r.listAll(ctx, r.saved(), e.Name, e.DataNode.Node)
		found := ofService(r.saved(), e.Name, all)
		err = cmp.Or(r.checkDirectory(ctx, e, found, err), err)
		owner := transfer.Owner{Group: r.owner(), Service: e.Name}
		hasNone := len(found) == 0 || r.Snapshot == "" && len(owner.Complete(found)) == 0
		none := fmt.Errorf("the repository has no snapshot that is complete and has the names %s/%s; %s", r.owner(), e.Name, adviseOnSnapshots)
		former := r.offerFormer(e.Name, all)
		if former != "" {
			none = fmt.Errorf("service %s has no snapshot%s", e.Name, former)
		}
		switch {
		case err != nil:
		case hasNone && r.mayLeaveOut(e.Name):
			lack = none
			r.leaveOut(e.Name, "has no snapshot")
			if former != "" {
				r.notef("%v", none)
			}
		case len(found) == 0:
			err = fmt.Errorf("service %s has no snapshot", e.Name)
		case hasNone:
			err = none
		default:
			others = append(others, e.Name)
		}
		listings[e.Name], failure = all, cmp.Or(failure, err)
	}
	if len(r.restored) == 0 {
		failure = lack
	}
	switch {
	case failure == nil:
		return listings, nil
	case len(others) == 0:
		return nil, fmt.Errorf("%w; nothing has changed", failure)
	}
	const format = "%w; nothing has changed; to restore the others, run %s with the same options"
	return nil, fmt.Errorf(format, failure, r.choice().Quote(others...))
}

// offerFormer continues a sentence about a service without snapshots. Only the operator knows whether it has been renamed.
func (r *restoration) offerFormer(name string, all []transfer.Snapshot) string {
	p := r.saved()
	orphans := plan.Definitions{Application: r.owner(), Services: p.Services}.Orphans(p.Services[p.Index(name)], all)
	if len(orphans) == 0 {
		return ""
	}
	last := orphans[len(orphans)-1]
	return fmt.Sprintf("; if it was named %s before, run %s", last.Service(), r.choice().Quote(name, "--snapshot", fmt.Sprintf("%.8s", last.ID)))
}

func (r *restoration) checkDirectory(ctx context.Context, e project.Entry, found []transfer.Snapshot, failure error) error {
	s := r.saved().Services[r.saved().Index(e.Name)]
	if !s.Tasks().Backup.IsInDirectory() || r.Snapshot != "" {
		return nil
	}
	last, err := r.Cluster.LastRun(ctx, runs.BackupOf(r.owner(), s))
	if err != nil {
		return err
	}
	repository, made := plan.Repository{Service: e.Name, Snapshots: found}, plan.LastSnapshot{Node: last.Node, Time: last.Snapshot, When: runs.Format(last.Snapshot)}
	if refusal := repository.CheckCurrent(e.DataNode.Node, made); refusal != nil {
		return errors.Join(failure, refusal)
	}
	return nil
}

// describe returns what has written the data of a snapshot, or nil if that is not known.
func (r *restoration) describe(ctx context.Context, from source) (*transfer.Definition, error) {
	if slices.Contains(from.Paths, transfer.DefinitionPath) {
		node := r.saved().Entry(from.service).DataNode.Node
		definition, err := r.node(r.owner(), node).Definition(ctx, r.saved().Services[r.saved().Index(from.service)], from.ID)
		if err != nil && !r.DataOnly {
			return nil, fmt.Errorf("cannot read the definitions in the snapshot %.8s, which --data-only does without: %w", from.ID, err)
		}
		return definition, nil
	}
	return r.describeByHistory(ctx, from)
}

// findFiles gives the recorded services the files that the snapshot had no space for, if a known service or another
// recorded one has the same.
func (from source) findFiles(known rewind.Known) {
	if from.written == nil {
		return
	}
	others := slices.Concat([]project.Service(known), from.written.Services)
	for i, s := range from.written.Services {
		from.written.Services[i] = s.WithFilesFrom(others)
	}
}

// recorded returns a service as it was when the snapshot was made.
func (from source) recorded(name string) (project.Service, bool) {
	if from.written == nil {
		return project.Service{}, false
	}
	return lists.Find(from.written.Services, func(s project.Service) bool { return s.Name == name && len(s.Images) > 0 })
}

// withCommands returns a service with the restore command that goes with the snapshot's dump. While the
// dump command is the same, that is the present restore command, which may have been corrected.
func (from source) withCommands(s project.Service) project.Service {
	old, _ := from.recorded(cmp.Or(from.Tags...))
	now := *s.Tasks().Backup
	dump, restore := rewind.CommandsOf(old)
	if len(dump) == 0 || slices.Equal(now.Dump, dump) {
		return s
	}
	now.Dump, now.Restore = dump, restore
	s.Hidden = slices.Concat(s.Hidden, old.Hidden)
	s.DeclaredTasks.Backup = &now
	return s
}
