package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/supply"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// probeTimeout is how long a deploy waits for a repository that does not respond.
const probeTimeout = 25 * time.Second

// openRepository proves the destination of the cluster's backups and their password. It leaves no project on the node.
func (s *session) openRepository(ctx context.Context) error {
	if len(s.services) != 1 || s.services[0].Tasks().Backup == nil {
		return errors.New("the request needs one service with backups")
	}
	if err := s.getImages(ctx); err != nil {
		return err
	}
	r := &repository.Repository{Op: s.reading(), Settings: s.services[0].Tasks().Backup, Service: s.services[0], HasNoCache: true}
	ctx, cancel := context.WithTimeoutCause(ctx, operation.StartPatience, fmt.Errorf("the repository has not responded within %v", operation.StartPatience))
	defer cancel()
	_, err := r.Snapshots(ctx)
	if errors.Is(err, restic.ErrNoRepository) { // restic creates a bucket too, so a misspelled bucket would go unnoticed
		r.Op.Notef("the destination has no backups yet; if you expected some, check its spelling")
		return r.Create(ctx)
	}
	if errors.Is(err, restic.ErrPassword) {
		return errors.New("it has backups with another password; give that one, or choose another destination")
	}
	if err != nil {
		return err
	}
	r.NoteDestination()
	return r.TryLock(ctx)
}

// probe returns what stands in the way of backups and restores. It waits for no other operation.
func (s *session) probe(ctx context.Context, request transfer.Request) ([]string, error) {
	if len(request.DefinitionIDs) > 0 {
		return s.tryRepositories(ctx, request.DefinitionIDs)
	}
	var warnings []string
	_, services, err := s.reading().Assigned()
	for _, service := range services {
		if slices.Contains(request.Names, service.Name) {
			warnings = append(warnings, s.warningsOf(service, checkRestorable(ctx, s.reading(), service))...)
		}
	}
	return warnings, err
}

func (s *session) warningsOf(service project.Service, obstacle error) []string {
	if obstacle == nil {
		return nil
	}
	return []string{fmt.Sprintf("the backups of service %s: %s", service.Name, operation.RedactOf(s.local, []project.Service{service}, obstacle.Error()))}
}

func (s *session) tryRepositories(ctx context.Context, ids []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, operation.StartPatience) // a registry may hang
	defer cancel()
	warnings := make([][]string, len(ids))
	err := schedule.WithTask(s.node, s.local.Group, "", func(t *schedule.Task) error {
		var probes sync.WaitGroup
		defer probes.Wait()
		for i, definitionID := range ids {
			service, err := supply.GetRepository(ctx, local.Root(s.node.Root), s.local.Group, definitionID)
			if err != nil {
				return err
			}
			r, err := repository.Of(s.reading(), service)
			if err != nil {
				return err
			}
			probes.Go(func() { warnings[i] = s.warningsOf(service, probeRepository(ctx, r, t.Of(service.Name))) })
		}
		return nil
	})
	return slices.Concat(warnings...), err
}

// checkRestorable only reads, because a turn may be under way.
func checkRestorable(ctx context.Context, o *operation.Operation, s project.Service) error {
	facts, err := o.Observe(ctx, s)
	if err != nil || len(facts.Record.Data[s.Name].Places) == 0 || s.Tasks().Backup == nil { // it has not started yet, or needs no restore
		return err
	}
	data, err := locate.SavedData(facts, *s.Tasks().Backup)
	for _, l := range data {
		if l.IsRemote {
			return fmt.Errorf("%s is on a network file system, and cannot be restored", l.Name)
		}
		err = cmp.Or(err, staging.CheckReplaceable(facts, l), locate.CheckSpaceBeside(l))
	}
	return err
}

func probeRepository(ctx context.Context, r *repository.Repository, t *schedule.Task) error {
	if rehearsal.IsOn(r.Op.Node.Root) { // it takes no backups, and a restore reports its own obstacles
		return nil
	}
	if err := t.Identify(ctx, r); err != nil {
		return err
	}
	last, err := t.Read(ctx, t.Store)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, fmt.Errorf("the repository has not responded within %v", probeTimeout))
	defer cancel()
	all, err := r.Snapshots(ctx)
	switch isMissing := errors.Is(err, restic.ErrNoRepository); {
	case isMissing && r.WasUsed(last):
		return r.Vanished(err)
	case isMissing && r.Settings.IsInDirectory(): // the owner may be about to copy a repository there
		return nil
	case isMissing:
		return r.Create(ctx)
	case err != nil:
		return err
	case r.IsMisread:
		return errMisread
	case len(r.Owner.Own(all)) == 0 && len(r.Owner.Complete(all)) > 0 && !wasRestored(r):
		return fmt.Errorf("the repository has snapshots from another cluster; if the service lacks that data, bring it back with 'appctl restore -p %s %s'", r.Op.Local.Group, r.Service.Name)
	}
	return r.TryLock(ctx)
}

func wasRestored(r *repository.Repository) bool {
	record, _ := state.Load(r.Op.Local) // the turn reports that
	_, exists := record.Restores[r.Service.Name]
	return exists
}
