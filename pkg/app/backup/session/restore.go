package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/dbfile"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/restore"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func (s *session) beginConversion(ctx context.Context) (*restore.Conversion, error) {
	if len(s.services) != 1 {
		return nil, errors.New("the request needs one service")
	}
	if err := s.getImages(ctx); err != nil {
		return nil, err
	}
	return restore.NewConversion(ctx, s.op, s.services[0])
}

func (s *session) rehearse(ctx context.Context) error {
	c, err := s.beginConversion(ctx)
	if err != nil {
		return err
	}
	return c.Check(ctx)
}

func (s *session) convert(ctx context.Context) error {
	c, err := s.beginConversion(ctx)
	if err != nil {
		return err
	}
	s.arrivals, err = c.Stage(ctx)
	s.fetched = []string{s.services[0].Name}
	return err
}

// fold completes the files that have arrived from a host that is no node.
func (s *session) fold(ctx context.Context, journals []transfer.SQLiteJournal) error {
	for _, j := range journals {
		at := slices.IndexFunc(s.arrivals, func(a staging.Arrival) bool { return a.Service == j.Service && a.Target == j.Target })
		if at < 0 {
			return fmt.Errorf("nothing has arrived for %s of service %s", j.Target, j.Service)
		}
		if !observe.IsFile(s.arrivals[at].Staged) { // a directory has no journal beside it
			continue
		}
		if err := dbfile.FoldReceived(ctx, s.arrivals[at].Staged, j); err != nil {
			return err
		}
	}
	return nil
}

// fetch stages the data of a snapshot.
func (s *session) fetch(ctx context.Context, request transfer.Request) error {
	r, err := s.repository(ctx, s.op)
	if err != nil {
		return err
	}
	if err := schedule.WithTask(s.node, s.local.Group, r.Service.Name, func(t *schedule.Task) error { return t.Identify(ctx, r) }); err != nil {
		return err
	}
	arrivals, err := restore.Fetch(ctx, r, request, s.arrivals)
	if errors.Is(err, restic.ErrDamaged) && request.From == "" { // later snapshots may share the damage
		unrecorded := schedule.WithTask(s.node, s.local.Group, r.Service.Name, func(t *schedule.Task) error {
			t.Task = runs.BackupOf(t.Group, r.Service)
			return t.Record(ctx, restic.ErrDamaged, func(*runs.Record) {})
		})
		err = errors.Join(err, unrecorded)
	}
	if err == nil {
		err = s.links.Join(arrivals)
	}
	all := s.arrivals
	for _, a := range arrivals {
		if err == nil {
			all, err = staging.WithArrival(ctx, all, a)
		}
	}
	for _, a := range all {
		if err == nil {
			err = atomicfile.SyncAll(filepath.Dir(a.Staged))
		}
	}
	unopened := r.Op.Reopen(ctx)
	if err := cmp.Or(err, unopened); err != nil {
		return err
	}
	s.arrivals, s.fetched = all, append(s.fetched, r.Service.Name)
	return nil
}

func (s *session) recall(ctx context.Context, r transfer.Request) error {
	facts, err := s.op.Look(ctx)
	if err != nil {
		return err
	}
	if r.Revision == 0 { // it was restored on another node
		if len(facts.Record.Data[r.Service].Places) == 0 {
			return fmt.Errorf("the earlier data of service %s was deleted", r.Service)
		}
		return nil
	}
	undo, err := decide.Undo(facts, r.Service, r.Revision, staging.AsideOf)
	if err != nil {
		return err
	}
	for _, e := range undo.Exchanges {
		if !observe.Exists(e.Staged) {
			return fmt.Errorf("the earlier data of service %s is gone: there is no %s", r.Service, e.Staged)
		}
	}
	s.recalled[r.Service] = undo
	if len(undo.Exchanges) == 0 {
		return nil
	}
	for _, name := range r.Names {
		for _, dir := range facts.Record.Restores[r.Service].Of(r.Revision).InUse[name] {
			if !observe.Exists(dir) {
				return fmt.Errorf("some earlier data of service %s is gone: there is no %s; --empty-volumes %[1]s goes on without it", name, dir)
			}
		}
	}
	return nil
}

// stageForTrial leaves the data of the services that the node runs to the trial. The other services get their data at once: no
// other revision starts them here, and after a trial that never came the next revision would start them empty.
func (s *session) stageForTrial(ctx context.Context, request transfer.Request) error {
	if err := s.op.Reopen(ctx); err != nil { // after Prepare, for data from another host
		return err
	}
	a, err := s.local.Assignment()
	if err != nil {
		return err
	}
	restores := maps.Clone(s.recalled)
	for _, name := range s.fetched {
		restores[name] = state.Restore{}
	}
	var newcomers []staging.Arrival
	for i, record := range staging.RecordsOf(s.arrivals, request.Revision) {
		if !slices.ContainsFunc(a.Services, func(assigned project.Assigned) bool { return assigned.Name == record.Service }) {
			newcomers = append(newcomers, s.arrivals[i])
			continue
		}
		r, name := restores[record.Service], record.Place.Path
		swap := state.Swap{Staged: s.arrivals[i].Staged, Path: name, Aside: staging.AsideOf(name), KeepsEmpty: true}
		r.Exchanges = append(r.Exchanges, state.Exchange{Swap: swap, Arrival: record, Rejected: staging.UnusedName(name, "rejected")})
		restores[record.Service] = r
	}
	if err := staging.Install(ctx, s.op, newcomers, request.Revision); err != nil {
		return err
	}
	for name, r := range restores {
		r.Revision, r.Document, r.Reverts = request.Revision, request.Document, []string{a.Document, request.Stable}
		restores[name] = r
		for _, e := range r.Exchanges {
			s.op.Notef("what %s has at %s now will be kept as %s", name, e.Arrival.Place.Target, e.Aside)
		}
	}
	return s.op.InTurn(ctx, func() error {
		return s.op.CarryOut(ctx, nil, func(f *state.Facts) (decide.Plan, error) {
			for name, r := range restores {
				r.InUse = pathsInUse(f, a)
				restores[name] = r
			}
			return decide.Stage(f, restores)
		})
	})
}

func pathsInUse(f *state.Facts, a project.Assignment) map[string][]string {
	paths := map[string][]string{}
	for _, s := range a.Services {
		for _, p := range f.Record.Data[s.Name].Places {
			if observe.HasContent(p.Path, nil) {
				paths[s.Name] = append(paths[s.Name], p.Path)
			}
		}
	}
	return paths
}
