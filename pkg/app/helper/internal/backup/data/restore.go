package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file brings a snapshot's data beside its places, or finds there what a restore has displaced.

// fetch stages the data of a snapshot, or of the latest.
func (s *session) fetch(ctx context.Context, request transfer.Request) error {
	r, err := s.repository(ctx, s.op)
	if err != nil {
		return err
	}
	if err := s.withTask(s.local.Group, r.service.Name, func(t *task) error { return r.identify(ctx, t) }); err != nil {
		return err
	}
	r.staged, r.isForeign = s.arrivals, request.From != ""
	arrivals, err := r.fetchRequested(ctx, request)
	if errors.Is(err, errDamaged) && !r.isForeign { // later snapshots may share the damage
		unrecorded := s.withTask(s.local.Group, r.service.Name, func(t *task) error {
			t.Task = runs.BackupOf(t.Group, r.service)
			return t.record(ctx, errDamaged, func(*runs.Record) {})
		})
		err = errors.Join(err, unrecorded)
	}
	all := s.arrivals
	for _, a := range arrivals {
		if err == nil {
			all, err = withArrival(ctx, all, a)
		}
	}
	for _, a := range all {
		if err == nil {
			err = atomicfile.SyncAll(filepath.Dir(a.staged))
		}
	}
	unopened := r.reopen(ctx)
	if err := cmp.Or(err, unopened); err != nil {
		return err
	}
	s.arrivals, s.fetched = all, append(s.fetched, r.service.Name)
	return nil
}

func (r *repository) fetchRequested(ctx context.Context, request transfer.Request) ([]arrival, error) {
	if r.isForeign {
		facts, err := r.look(ctx, r.service)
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
	all, err := r.snapshots(ctx)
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
func (r *repository) fetchAmong(ctx context.Context, all []transfer.Snapshot, request transfer.Request) ([]arrival, error) {
	snapshot, err := r.owner.Choose(all, request.Snapshot)
	if err != nil {
		return nil, err
	}
	r.notef("restoring %s from the snapshot %.8s of %s", r.service.Name, snapshot.ID, runs.Format(snapshot.Time))
	if err := r.checkWhole(ctx, snapshot, request.IsNamed); err != nil {
		return nil, err
	}
	r.loadTimeout, r.acceptsGaps, r.listed = request.LoadTimeout, request.AcceptsGaps, all
	arrivals, err := r.fetch(ctx, snapshot)
	if errors.As(err, new(gap)) {
		err = fmt.Errorf("%w; choose another snapshot with --snapshot, or take this one as it is with --accept-incomplete", err)
	}
	return arrivals, err
}

// checkWhole notices that `restic repair snapshots` has cut lost data out of a snapshot, which keeps its summary.
// What is left may be all that there is, so the operator can still ask for it by name.
func (r *repository) checkWhole(ctx context.Context, s transfer.Snapshot, isNamed bool) error {
	isAsInTrial := s.Tree != "" && s.Tag(transfer.TreeTag) != "" && s.HasPassed()
	if s.Original == "" || isAsInTrial { // its content was never rewritten
		return nil
	}
	lost := s.Summary.Bytes
	err := r.restic(ctx, run{args: []string{"ls", "--long", "--quiet", "--no-lock", s.ID}, stdout: &lines{each: func(line string) {
		var mode, user, group string
		var bytes int64
		_, _ = fmt.Sscan(line, &mode, &user, &group, &bytes) // any other line counts for nothing
		lost -= bytes
	}}})
	if err != nil || lost <= 0 {
		return err
	}
	text := fmt.Sprintf("the snapshot %.8s has lost %s in a repair of its repository, so files are missing or cut short", s.ID, size.Human(uint64(lost)))
	if !isNamed {
		return fmt.Errorf("%s; choose another with --snapshot, or name this one to get what is left", text)
	}
	r.notef("warning: %s", text)
	return nil
}

// withArrival keeps one copy of data that the snapshots of several services have.
func withArrival(ctx context.Context, all []arrival, a arrival) (kept []arrival, err error) {
	for _, other := range all {
		switch {
		case spec.IsBelow(other.place.Path, a.place.Path):
			return all, graft(ctx, other, a)
		case spec.IsBelow(a.place.Path, other.place.Path):
			err = errors.Join(err, graft(ctx, a, other))
		default:
			kept = append(kept, other)
		}
	}
	return append(kept, a), err
}

// graft puts an arrival that prevails in the place of its files in another service's copy.
func graft(ctx context.Context, outer, inner arrival) error {
	rest, _ := spec.Below(outer.place.Path, inner.place.Path)
	if !inner.prevails || outer.prevails && rest == "" {
		return nil
	}
	to := filepath.Join(observe.RealPath(filepath.Dir(outer.staged)), filepath.Base(outer.staged), rest)
	if observe.RealPath(to) != to {
		return fmt.Errorf("%s leads through a symbolic link in the snapshot of service %s", inner.Name, outer.Service)
	}
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	return relocate(ctx, inner.staged, to)
}

func (r *repository) fetch(ctx context.Context, s transfer.Snapshot) ([]arrival, error) {
	facts, err := r.look(ctx, r.service)
	if err != nil {
		return nil, err
	}
	if isOfServer(s) {
		return r.fetchServer(ctx, facts, s)
	}
	if slices.Contains(s.Paths, transfer.DumpPath) {
		return r.fetchDump(ctx, facts, s)
	}
	return r.fetchFiles(ctx, facts, s)
}

// download writes one path of a snapshot to a name that does not exist. It leaves out some paths below that path.
func (r *repository) download(ctx context.Context, s transfer.Snapshot, name, to string, without ...string) error {
	const target = "/restore"
	dir, err := os.MkdirTemp(filepath.Dir(to), "restic") // restic gives it the mode that /backup had
	if err != nil {
		return err
	}
	selection := []string{"--include", name}
	if len(without) > 0 { // restic takes only one of the two options
		selection = nil
		for _, other := range slices.Concat(state.Without(s.Paths, func(top string) bool { return top == name }), without) {
			selection = append(selection, "--exclude", literalPattern.Replace(other))
		}
	}
	one := run{args: slices.Concat([]string{"restore", s.ID, "--no-lock", "--target", target}, selection, []string{"--sparse"})}
	one.mounts = []mount.Mount{bind(dir, path.Join(target, path.Dir(name)), false)}
	err = r.restic(ctx, one)
	if err != nil && strings.Contains(err.Error(), "unknown flag: --sparse") { // before version 0.15
		one.args = one.args[:len(one.args)-1]
		err = r.restic(ctx, one)
	}
	if err != nil {
		return err
	}
	return os.Rename(filepath.Join(dir, path.Base(name)), to)
}

// literalPattern makes restic take a path for itself.
var literalPattern = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)

func (r *repository) fetchFiles(ctx context.Context, facts *state.Facts, s transfer.Snapshot) ([]arrival, error) {
	mounts, err := r.mountsIn(facts.Services[0], s)
	if err != nil {
		return nil, err
	}
	prevails := s.Tag(transfer.CopyTag) == transfer.Stopped
	mounts = slices.DeleteFunc(mounts, func(wanted transfer.Mount) bool {
		m, _ := facts.Services[0].MountAt(wanted.Target)
		return !prevails && slices.ContainsFunc(r.staged, func(a arrival) bool {
			return spec.IsBelow(a.place.Path, m.Path) || m.Location != "" && m.Location == a.place.Location
		})
	})
	arrivals, err := r.expect(ctx, facts, mounts)
	if err != nil {
		return nil, err
	}
	for i := range arrivals {
		arrivals[i].prevails = prevails
	}
	return arrivals, whileSpaceLasts(ctx, roomsFor(arrivals), func(ctx context.Context) error { return r.downloadAll(ctx, s, arrivals) })
}

func (r *repository) downloadAll(ctx context.Context, s transfer.Snapshot, arrivals []arrival) error {
	for _, a := range arrivals {
		if a.isEmpty {
			continue
		}
		if err := r.download(ctx, s, transfer.FilesPath+stagedName(a.Target), a.staged); err != nil {
			return err
		}
	}
	return nil
}

func roomsFor(arrivals []arrival) (dirs []string) {
	for _, a := range arrivals {
		dirs = append(dirs, roomFor(a.place.Path))
	}
	return dirs
}

// mountsIn returns the mounts that a service gets from a snapshot of files.
func (r *repository) mountsIn(service spec.Service, s transfer.Snapshot) (mounts []transfer.Mount, err error) {
	paths := state.Without(s.Paths, func(name string) bool { return name == transfer.DefinitionPath || name == transfer.DatabasePath })
	for _, name := range paths {
		at := slices.IndexFunc(service.Mounts, func(m spec.Mount) bool { return name == transfer.FilesPath+stagedName(m.Target) })
		if at < 0 {
			return nil, fmt.Errorf("the snapshot has %s, and the service no longer has that mount; restore with a Compose file that does", name)
		}
		m := service.Mounts[at]
		if !isSaved(service, m.Place) && observe.HasContent(m.Path, nil) { // release 0.5.0 has saved read-only mounts too
			r.notef("%s only reads %s, which stays as it is", service.Name, m.Target)
			continue
		}
		mounts = append(mounts, transfer.Mount{Service: service.Name, Target: m.Target})
	}
	if len(paths) == 1 && len(mounts) == 1 { // several may be on different disks
		mounts[0].Bytes = s.Bytes()
	}
	hasDump := s.Tag(transfer.DumpTag) != "" // which goes wherever the present image keeps its data
	for _, target := range writableDirs(service, false) {
		if !hasDump && !slices.ContainsFunc(mounts, func(m transfer.Mount) bool { return m.Target == target }) {
			r.notef("the snapshot has nothing of its own for %s, which stays as it is on this node", target)
		}
	}
	return mounts, nil
}

func (r *repository) fetchDump(ctx context.Context, facts *state.Facts, s transfer.Snapshot) (filled []arrival, err error) {
	if len(r.Restore) == 0 {
		return nil, errors.New("the snapshot is a dump, and the service has no restore command")
	}
	var mounts []transfer.Mount
	var data []location
	for _, target := range writableDirs(facts.Services[0], true) {
		l, err := r.destination(ctx, facts, r.service.Name, target)
		if err != nil {
			return nil, err
		}
		mounts, data = append(mounts, l.Mount), append(data, l)
	}
	if len(mounts) == 0 {
		return nil, errors.New("the service has no volume or directory to load the dump into")
	}
	arrivals, err := r.expect(ctx, facts, mounts)
	if err != nil {
		return nil, err
	}
	dir, err := r.scratch(s.Bytes(), data)
	if err != nil {
		return nil, err
	}
	if err := requireSpace(map[string]int64{dir: s.Bytes()}); err != nil {
		return nil, err
	}
	err = r.withInstanceSpace(ctx, append(roomsFor(arrivals), dir), func(ctx context.Context) error {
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
func (i *instance) unrestorable(data []location) (names []string) {
	for _, l := range data {
		hasStandIn := l.IsRemote && l.place.Volume != "" // an empty volume, which goes with the instance
		if hasStandIn && observe.HasContent(i.sourceOf(l.Target), nil) {
			names = append(names, l.Name)
		}
	}
	return names
}

// handOver stages what the load has written to. What only the image has filled, as with a key, is taken if the service has nothing there.
func (i *instance) handOver(ctx context.Context, data []location, written []string) (filled []arrival, err error) {
	for _, name := range i.unrestorable(data) {
		if err := i.unlessAccepted(gap(name + " is on a network file system, so it does not get what the load has written there")); err != nil {
			return nil, err
		}
	}
	for _, a := range i.arrivals {
		source := i.sourceOf(a.Target)
		fillsGap := a.place.Shipped == "" && observe.HasContent(source, nil) && !observe.HasContent(a.place.Path, nil)
		if !slices.Contains(written, a.Target) && !fillsGap {
			i.notef("the dump has nothing for %s, which stays as it is on this node", a.Target)
			continue
		}
		if err := relocate(ctx, source, a.staged); err != nil {
			return nil, err
		}
		a.prevails = slices.Contains(written, a.Target)
		filled = append(filled, a)
	}
	return filled, nil
}

func (s *session) recall(ctx context.Context, r transfer.Request) error {
	facts, err := s.op.look(ctx)
	if err != nil {
		return err
	}
	if r.Revision == 0 { // it was restored on another node
		if len(facts.Record.Data[r.Service].Places) == 0 {
			return fmt.Errorf("the earlier data of service %s was deleted", r.Service)
		}
		return nil
	}
	undo, err := decide.Undo(facts, r.Service, r.Revision, asideOf)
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
	if err := s.op.reopen(ctx); err != nil { // after Prepare, for data from another host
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
	var newcomers []arrival
	for i, record := range recordsOf(s.arrivals, request.Revision) {
		if !slices.ContainsFunc(a.Services, func(assigned project.Assigned) bool { return assigned.Name == record.Service }) {
			newcomers = append(newcomers, s.arrivals[i])
			continue
		}
		r, name := restores[record.Service], record.Place.Path
		swap := state.Swap{Staged: s.arrivals[i].staged, Path: name, Aside: asideOf(name), KeepsEmpty: true}
		r.Exchanges = append(r.Exchanges, state.Exchange{Swap: swap, Arrival: record, Rejected: unusedName(name, "rejected")})
		restores[record.Service] = r
	}
	if err := s.op.install(ctx, newcomers, request.Revision); err != nil {
		return err
	}
	for name, r := range restores {
		r.Revision, r.Document, r.Reverts = request.Revision, request.Document, []string{a.Document, request.Stable}
		restores[name] = r
		for _, e := range r.Exchanges {
			s.op.notef("what %s has at %s now will be kept as %s", name, e.Arrival.Place.Target, e.Aside)
		}
	}
	return s.op.inTurn(ctx, func() error {
		return s.op.carryOut(ctx, nil, func(f *state.Facts) (decide.Plan, error) {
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
