// Package restore stages the data of a snapshot beside its place, and proves it with a second instance of its service. It
// replaces no data. A restore, the trial of a backup and the conversion of a database all take this way.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// A restorer stages the data of one service's snapshots. It replaces no data.
type restorer struct {
	op          *operation.Operation
	repo        *repository.Repository
	acceptsGaps bool                // the operator wants a dump restored even if it is incomplete
	loadTimeout time.Duration       // if the operator has given one
	staged      []staging.Arrival   // by the restore of other services
	listed      []transfer.Snapshot // all the snapshots that the repository had when the restore began
	isForeign   bool                // the repository belongs to another group, of whose data the restore takes a copy
}

func newRestorer(r *repository.Repository) *restorer { return &restorer{op: r.Op, repo: r} }

// Fetch stages the requested snapshot beside the data. It takes what the restore has staged for other services.
func Fetch(ctx context.Context, from *repository.Repository, request transfer.Request, staged []staging.Arrival) ([]staging.Arrival, error) {
	r := newRestorer(from)
	r.staged, r.isForeign = staged, request.From != ""
	if r.isForeign {
		facts, err := r.op.Look(ctx, r.repo.Service)
		if err != nil {
			return nil, err
		}
		if err := decide.CheckApart(facts, request.From); err != nil {
			return nil, err
		}
	}
	var failure error
	if len(request.Listed) > 0 {
		arrivals, err := r.fetchAmong(ctx, request.Listed, request)
		if err == nil || ctx.Err() != nil {
			return arrivals, err
		}
		failure = err
	}
	all, err := r.repo.Snapshots(ctx)
	if err != nil {
		return nil, cmp.Or(failure, err)
	}
	// Since the client's list, a trial may have given the snapshot another ID, or it may have expired.
	isUnchanged := slices.ContainsFunc(all, func(s transfer.Snapshot) bool { return s.ID == request.Snapshot })
	if failure != nil && isUnchanged {
		return nil, failure
	}
	return r.fetchAmong(ctx, all, request)
}

// fetchAmong takes the snapshots of the repository.
func (r *restorer) fetchAmong(ctx context.Context, all []transfer.Snapshot, request transfer.Request) ([]staging.Arrival, error) {
	snapshot, err := backupset.Find(all, request.Snapshot)
	if err != nil {
		return nil, err
	}
	r.op.Notef("restoring %s from the snapshot %.8s of %s", r.repo.Service.Name, snapshot.ID, runs.Format(snapshot.Time))
	if err := r.repo.CheckWhole(ctx, snapshot, request.IsNamed); err != nil {
		return nil, err
	}
	r.loadTimeout, r.acceptsGaps, r.listed = request.LoadTimeout, request.AcceptsGaps, all
	arrivals, err := r.fetchSnapshot(ctx, snapshot)
	if isFaultOfData(err) && ctx.Err() == nil {
		err = errcode.BadSnapshot.Mark(fmt.Errorf("the data of the snapshot does not work: %w", err))
	}
	if errors.As(err, new(gap)) {
		err = fmt.Errorf("%w; choose another snapshot with --snapshot, or take this one as it is with --accept-incomplete", err)
	}
	return arrivals, err
}

func (r *restorer) fetchSnapshot(ctx context.Context, s transfer.Snapshot) ([]staging.Arrival, error) {
	facts, err := r.op.Look(ctx, r.repo.Service)
	if err != nil {
		return nil, err
	}
	if isOfServer(s) {
		return r.fetchServer(ctx, facts, s)
	}
	if slices.Contains(s.Paths, transfer.DumpPath) {
		return r.fetchDumpAndReads(ctx, facts, s)
	}
	return r.fetchFiles(ctx, facts, s)
}

// fetchDumpAndReads also stages the volumes that the service only reads, whose files are beside the dump.
func (r *restorer) fetchDumpAndReads(ctx context.Context, facts *state.Facts, s transfer.Snapshot) (reads []staging.Arrival, err error) {
	if len(s.Targets()) > 0 {
		reads, err = r.fetchFiles(ctx, facts, s)
		if err != nil {
			return nil, err
		}
	}
	loaded, err := r.fetchDump(ctx, facts, s)
	return append(reads, loaded...), err
}

func (r *restorer) fetchFiles(ctx context.Context, facts *state.Facts, s transfer.Snapshot) ([]staging.Arrival, error) {
	mounts, err := r.mountsIn(facts, s)
	if err != nil {
		return nil, err
	}
	prevails := s.Tag(transfer.CopyTag) == transfer.Stopped
	mounts = slices.DeleteFunc(mounts, func(wanted transfer.Mount) bool {
		m, _ := facts.Services[0].MountAt(wanted.Target)
		return !prevails && slices.ContainsFunc(r.staged, func(a staging.Arrival) bool {
			return spec.IsBelow(a.Place.Path, m.Path) || m.Location != "" && m.Location == a.Place.Location
		})
	})
	arrivals, err := staging.Expect(ctx, r.op, facts, mounts)
	if err != nil {
		return nil, err
	}
	for i := range arrivals {
		arrivals[i].Prevails = prevails
	}
	return arrivals, diskspace.WhileItLasts(ctx, staging.RoomsFor(arrivals), func(ctx context.Context) error { return r.downloadAll(ctx, s, arrivals) })
}

func (r *restorer) downloadAll(ctx context.Context, s transfer.Snapshot, arrivals []staging.Arrival) error {
	for _, a := range arrivals {
		if a.IsEmpty {
			continue
		}
		if err := r.repo.Download(ctx, s, transfer.FilesPath+locate.StagedName(a.Target), a.Staged); err != nil {
			return err
		}
	}
	return nil
}

// mountsIn returns the mounts that a service gets from a snapshot of files.
func (r *restorer) mountsIn(facts *state.Facts, s transfer.Snapshot) (mounts []transfer.Mount, err error) {
	service := facts.Services[0]
	paths := state.Without(s.Paths, func(name string) bool {
		return name == transfer.DefinitionPath || name == transfer.DatabasePath || name == transfer.DumpPath
	})
	for _, name := range paths {
		at := slices.IndexFunc(service.Mounts, func(m spec.Mount) bool { return name == transfer.FilesPath+locate.StagedName(m.Target) })
		if at < 0 {
			return nil, fmt.Errorf("the snapshot has %s, and the service no longer has that mount; restore with a Compose file that does", name)
		}
		m := service.Mounts[at]
		if !locate.IsSaved(facts, service, *r.repo.Settings, m.MountedPlace) && observe.HasContent(m.Path, nil) { // a snapshot may have a mount that is only read
			r.op.Notef("%s only reads %s, which stays as it is", service.Name, m.Target)
			continue
		}
		mounts = append(mounts, transfer.Mount{Service: service.Name, Target: m.Target})
	}
	if slices.Contains(s.Paths, transfer.DumpPath) { // its size is that of the dump, which stands for all that the service writes
		return mounts, nil
	}
	if len(paths) == 1 && len(mounts) == 1 { // several may be on different disks
		mounts[0].Bytes = s.Bytes()
	}
	hasDump := s.Tag(transfer.DumpTag) != "" // which goes wherever the present image keeps its data
	for _, target := range locate.WritableDirs(service, false) {
		if !hasDump && !slices.ContainsFunc(mounts, func(m transfer.Mount) bool { return m.Target == target }) {
			r.op.Notef("the snapshot has nothing of its own for %s, which stays as it is on this node", target)
		}
	}
	return mounts, nil
}

func (r *restorer) fetchDump(ctx context.Context, facts *state.Facts, s transfer.Snapshot) (filled []staging.Arrival, err error) {
	if len(r.repo.Settings.Restore) == 0 {
		return nil, errors.New("the snapshot is a dump, and the service has no restore command")
	}
	var mounts []transfer.Mount
	var data []locate.Location
	for _, target := range locate.WritableDirs(facts.Services[0], true) {
		l, err := staging.Destination(ctx, r.op, facts, r.repo.Service.Name, target)
		if err != nil {
			return nil, err
		}
		mounts, data = append(mounts, l.Mount), append(data, l)
	}
	if len(mounts) == 0 {
		return nil, errors.New("the service has no volume or directory to load the dump into")
	}
	arrivals, err := staging.Expect(ctx, r.op, facts, mounts)
	if err != nil {
		return nil, err
	}
	dir, err := r.op.Scratch(s.Bytes(), data)
	if err != nil {
		return nil, err
	}
	if err := diskspace.Require(map[string]int64{dir: s.Bytes()}); err != nil {
		return nil, err
	}
	err = r.op.WithInstanceSpace(ctx, append(staging.RoomsFor(arrivals), dir), func(ctx context.Context) error {
		loaded, written, err := r.loadDump(ctx, s, dir, setup{arrivals: arrivals})
		if err != nil {
			return err
		}
		defer loaded.remove(ctx)
		bytes, err := loaded.dumpAgain(ctx)
		if err != nil {
			return err
		}
		filled, err = loaded.handOver(ctx, data, written)
		if err != nil {
			return err
		}
		return loaded.checkLoaded(ctx, bytes, dir)
	})
	return filled, err
}

// unrestorable returns the volumes on a network file system to which the load has written.
func (i *instance) unrestorable(data []locate.Location) (names []string) {
	for _, l := range data {
		hasStandIn := l.IsRemote && l.Place.Volume != "" // an empty volume, which goes with the instance
		if hasStandIn && observe.HasContent(i.sourceOf(l.Target), nil) {
			names = append(names, l.Name)
		}
	}
	return names
}

// handOver stages what the load has written to. What only the image has filled, as with a key, is taken if the service has nothing there.
func (i *instance) handOver(ctx context.Context, data []locate.Location, written []string) (filled []staging.Arrival, err error) {
	for _, name := range i.unrestorable(data) {
		if err := i.restorer.unlessAccepted(gap(name + " is on a network file system, so it does not get what the load has written there")); err != nil {
			return nil, err
		}
	}
	for _, a := range i.setup.arrivals {
		source := i.sourceOf(a.Target)
		fillsGap := a.Place.Shipped == "" && observe.HasContent(source, nil) && !observe.HasContent(a.Place.Path, nil)
		if !slices.Contains(written, a.Target) && !fillsGap {
			i.op.Notef("the dump has nothing for %s, which stays as it is on this node", a.Target)
			continue
		}
		if err := staging.Relocate(ctx, source, a.Staged); err != nil {
			return nil, err
		}
		a.Prevails = slices.Contains(written, a.Target)
		filled = append(filled, a)
	}
	return filled, nil
}
