package data

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/supply"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/rehearsal"
)

// probeTimeout is how long a deploy waits for a repository that does not respond.
const probeTimeout = 25 * time.Second

// A repository belongs to one service, or to all services that inherit their backups.
// Its snapshots have the group as their host, and the service as their tag.
type repository struct {
	*operation
	*project.Backup
	service     project.Service
	owner       transfer.Owner
	hostname    string              // in restic's locks
	isMisread   bool                // MisreadPassword is in use
	acceptsGaps bool                // the operator wants a dump restored even if it is incomplete
	loadTimeout time.Duration       // of a restore, if the operator has given a timeout
	onStall     func(cause string)  // if set, it hears why restic keeps trying, and "" when that is over
	staged      []arrival           // by the restore of other services
	listed      []transfer.Snapshot // all the snapshots that it had when a restore began
	hasNoCache  bool
	isForeign   bool // it belongs to another group, of whose data a restore takes a copy
}

func (o *operation) repositoryOf(s project.Service) (*repository, error) {
	r := &repository{operation: o, Backup: s.Tasks().Backup, service: s}
	if r.Backup == nil {
		return nil, fmt.Errorf("service %s has no backup on this node", s.Name)
	}
	if o.isExclusive() {
		if err := o.openJournal(); err != nil { // for restic's containers
			return nil, err
		}
	}
	return r, os.MkdirAll(o.local.Path("restic"), 0o700)
}

// identify must come before the repository is written to, or a snapshot is chosen.
func (r *repository) identify(ctx context.Context, t *task) error {
	cluster, err := transfer.ClusterID(ctx, t.store)
	r.owner = transfer.Owner{Cluster: cluster, Group: t.Group, Service: r.service.Name}
	r.hostname = fmt.Sprintf("%.40s-%.8x", t.node, sha256.Sum256([]byte(cluster+" "+t.node+" "+t.Group)))
	return err
}

// ownRepository is for a service that the node runs. With an error it returns nil only if that has no backups here.
// The request may have other settings for it.
func (o *operation) ownRepository(ctx context.Context, t *task, request transfer.Backup) (*repository, error) {
	s, err := t.savedService(ctx) // AFTER the wait for a move
	if err != nil {
		return nil, err
	}
	r, err := o.repositoryOf(s)
	if err != nil {
		return r, err
	}
	settings, isNew := request.Settings[s.Name]
	if !isNew {
		settings = *r.Backup
	}
	if settings.IsInherited {
		access, err := supply.GetBackupAccess(ctx, local.Root(t.Root), t.Group)
		if err != nil {
			return r, err
		}
		settings = settings.WithAccess(access)
		s.Hidden = slices.Concat(s.Hidden, access.Secrets())
	}
	s.Hidden = slices.Concat(s.Hidden, request.Hidden)
	if s.Inherited != nil {
		s.Inherited = &settings
	} else if isNew {
		s = s.WithBackup(settings)
	}
	r.Backup, r.service = &settings, s
	if err := t.getImages(ctx, s); err != nil {
		return r, err
	}
	return r, r.identify(ctx, t)
}

// snapshots returns the oldest snapshot first, also the snapshots from when the group or the service had another name.
func (r *repository) snapshots(ctx context.Context) ([]transfer.Snapshot, error) {
	listed, err := decode[[]transfer.ListedSnapshot](ctx, r, run{args: []string{"snapshots"}, isBrief: true})
	var all []transfer.Snapshot
	for _, s := range listed {
		all = append(all, s.Checked())
	}
	slices.SortFunc(all, func(a, b transfer.Snapshot) int { return a.Time.Compare(b.Time) })
	return transfer.WithoutOriginals(all), err
}

// open takes the result of a listing, and creates the repository if that is missing.
func (r *repository) open(ctx context.Context, unlisted error, mayCreate bool) error {
	switch {
	case unlisted == nil:
		r.noteDestination()
		return nil
	case !errors.Is(unlisted, errNoRepository):
		return unlisted
	case !mayCreate:
		return r.vanished(unlisted)
	}
	if err := r.checkDestination(); err != nil {
		return err
	}
	return r.create(ctx)
}

// removeStaleLocks is only for an operation that is exclusive.
//
// restic takes a lock for stale if nobody has renewed it for 30 minutes, or if it has restic's own hostname and its
// process is gone. Only this group's operations on this node have that hostname, and no other of them runs now. But
// restic is process 1 in each container, so noProbes has to tell it that the process is gone.
func (r *repository) removeStaleLocks(ctx context.Context) error {
	return r.runOnce(ctx, run{args: []string{"unlock"}, stdout: io.Discard})
}

// wasUsed reports whether the service's last good backup went to this repository, which must then exist.
func (r *repository) wasUsed(last runs.Record) bool {
	return !last.Succeeded.IsZero() && last.IsIn(r.Repository, r.service.SavedData())
}

func (r *repository) vanished(err error) error {
	return fmt.Errorf("%w, although there were backups; if its disk is not mounted, or it has stayed on another node, bring it back; 'appctl backup -p %s' would create the repository anew", err, r.local.Group)
}

// create never replaces a repository.
func (r *repository) create(ctx context.Context) error {
	if rehearsal.IsOn(r.Root) {
		return rehearsal.ErrReadOnly
	}
	if r.IsInherited && r.IsInDirectory() {
		_ = os.Mkdir(observe.RealPath(r.Repository), 0o700) // restic reports the rest
	}
	if err := r.restic(ctx, run{args: []string{"init"}, stdout: io.Discard, isBrief: true}); err != nil {
		return fmt.Errorf("cannot create the repository: %w", err)
	}
	r.noteDestination()
	if !r.IsInherited {
		r.notef("created the repository of %s", r.service.Name)
	}
	return nil
}

// openRepository proves the destination of the cluster's backups and their password. It leaves no project on the node.
func (s *session) openRepository(ctx context.Context) error {
	if len(s.services) != 1 || s.services[0].Tasks().Backup == nil {
		return errors.New("the request needs one service with backups")
	}
	if err := s.getImages(ctx); err != nil {
		return err
	}
	r := &repository{operation: s.reading(), Backup: s.services[0].Tasks().Backup, service: s.services[0], hasNoCache: true}
	ctx, cancel := context.WithTimeoutCause(ctx, startPatience, fmt.Errorf("the repository has not responded within %v", startPatience))
	defer cancel()
	_, err := r.snapshots(ctx)
	if errors.Is(err, errNoRepository) { // restic creates a bucket too, so a misspelled bucket would go unnoticed
		r.notef("the destination has no backups yet; if you expected some, check its spelling")
		return r.create(ctx)
	}
	if errors.Is(err, errPassword) {
		return errors.New("it has backups with another password; give that one, or choose another destination")
	}
	if err != nil {
		return err
	}
	r.noteDestination()
	return r.runOnce(ctx, run{args: []string{"cat", "config"}, stdout: io.Discard, isBrief: true}) // which writes a lock
}

// probe returns what stands in the way of backups and restores. It waits for no other operation.
func (s *session) probe(ctx context.Context, request transfer.Request) ([]string, error) {
	if len(request.Parts) > 0 {
		return s.tryRepositories(ctx, request.Parts)
	}
	var warnings []string
	_, services, err := s.reading().assigned()
	for _, service := range services {
		if slices.Contains(request.Names, service.Name) {
			warnings = append(warnings, s.warningsOf(service, s.reading().checkRestorable(ctx, service))...)
		}
	}
	return warnings, err
}

func (s *session) warningsOf(service project.Service, obstacle error) []string {
	if obstacle == nil {
		return nil
	}
	return []string{fmt.Sprintf("the backups of service %s: %s", service.Name, redactOf(s.local, []project.Service{service}, obstacle.Error()))}
}

func (s *session) tryRepositories(ctx context.Context, parts []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, startPatience) // a registry may hang
	defer cancel()
	warnings := make([][]string, len(parts))
	err := s.withTask(s.local.Group, "", func(t *task) error {
		var probes sync.WaitGroup
		defer probes.Wait()
		for i, part := range parts {
			service, err := supply.GetRepository(ctx, local.Root(s.Root), s.local.Group, part)
			if err != nil {
				return err
			}
			r, err := s.reading().repositoryOf(service)
			if err != nil {
				return err
			}
			probes.Go(func() { warnings[i] = s.warningsOf(service, r.probe(ctx, t.of(service.Name))) })
		}
		return nil
	})
	return slices.Concat(warnings...), err
}

// checkRestorable only reads, because a turn may be under way.
func (o *operation) checkRestorable(ctx context.Context, s project.Service) error {
	facts, err := o.observe(ctx, s)
	if err != nil || len(facts.Record.Data[s.Name].Places) == 0 || s.Tasks().Backup == nil { // it has not started yet, or needs no restore
		return err
	}
	data, err := savedData(facts, *s.Tasks().Backup)
	for _, l := range data {
		if l.IsRemote {
			return fmt.Errorf("%s is on a network file system, and cannot be restored", l.Name)
		}
		err = cmp.Or(err, checkReplaceable(facts, l), checkSpaceBeside(l))
	}
	return err
}

func (r *repository) probe(ctx context.Context, t *task) error {
	if rehearsal.IsOn(r.Root) { // it takes no backups, and a restore reports its own obstacles
		return nil
	}
	if err := r.identify(ctx, t); err != nil {
		return err
	}
	last, err := t.Read(ctx, t.store)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, fmt.Errorf("the repository has not responded within %v", probeTimeout))
	defer cancel()
	all, err := r.snapshots(ctx)
	switch isMissing := errors.Is(err, errNoRepository); {
	case isMissing && r.wasUsed(last):
		return r.vanished(err)
	case isMissing && r.IsInDirectory(): // the owner may be about to copy a repository there
		return nil
	case isMissing:
		return r.create(ctx)
	case err != nil:
		return err
	case r.isMisread:
		return errors.New("release 0.5.0 has read the password as a number, so plain restic needs that number; see docs/upgrading.md")
	case len(r.owner.Own(all)) == 0 && len(r.owner.Complete(all)) > 0 && !r.wasRestored():
		return fmt.Errorf("the repository has snapshots from another cluster; if the service lacks that data, bring it back with 'appctl restore -p %s %s'", r.local.Group, r.service.Name)
	}
	// A backup may run beside this, and must not take its lock for stale.
	r.hostname += "-p"
	err = r.runOnce(ctx, run{args: []string{"cat", "config"}, stdout: io.Discard, isBrief: true}) // which writes a lock
	if errors.Is(err, errLocked) {
		return nil
	}
	return err
}

func (r *repository) wasRestored() bool {
	record, _ := state.Load(r.local) // the turn reports that
	_, exists := record.Restores[r.service.Name]
	return exists
}
