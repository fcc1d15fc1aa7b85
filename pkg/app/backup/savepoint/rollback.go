package savepoint

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// This file takes a rollback through its phases. The disks are synced BEFORE the journal names the next phase, and each
// phase may be repeated from its start.

type phase int

const (
	preparing phase = iota + 1 // nothing in any place has changed
	linking                    // the intact files that need further names get one in the staging directory
	leaving
	arriving
	done
)

type journal struct {
	Phase  phase
	Places []rollback
	Except []string // see RollBack
	// HasChanged says that some place is no longer as the failed version has left it, although the phase may be preparing.
	HasChanged bool
	// Result has only the leftovers of the attempts that were begun anew.
	Result state.WayBack
}

// A rollback is that of one place.
type rollback struct {
	Path     string
	Staging  string
	Leftover string // it exists only if something has left
	Change   change
}

// isHalfway reports whether the data is neither the failed version's nor the earlier one.
func (j *journal) isHalfway() bool { return j.Phase < done && (j.Phase > preparing || j.HasChanged) }

func (j *journal) result() state.WayBack {
	way := j.Result
	for _, r := range j.Places {
		if observe.Exists(r.Leftover) {
			way.Leftovers = append(slices.Clip(way.Leftovers), r.Leftover)
		}
	}
	return way
}

// restart makes the next attempt compare the places anew, which is right in any phase.
func (j *journal) restart() {
	j.Phase, j.HasChanged = preparing, j.HasChanged || j.Phase > preparing
}

// RollBack makes the places as they were at Seal, while NO container of the application uses them. It leaves what others have
// written, and what is at or below some paths, which a restore is about to replace. Unless a disk is short of space, it
// replaces nothing until all earlier files are on the node.
//
// After an error it must be repeated before anything uses the data. It does nothing if it has succeeded before, or if
// there is no sealed savepoint.
func (s *Savepoint) RollBack(ctx context.Context, except []string) (way state.WayBack, err error) {
	if err := s.FreeReserves(); err != nil {
		return way, err
	}
	var j journal
	err = load(s.path(journalFile), &j)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return way, err
	}
	if !slices.Equal(j.Except, except) {
		j.restart()
	}
	if j.Phase <= preparing {
		if err := s.stageUnlessRestored(ctx, &j, except); err != nil {
			return way, errors.Join(err, j.removeStaging())
		}
	}
	for j.Phase >= preparing && j.Phase < done {
		err := s.advance(&j)
		if frozen.IsChange(err) { // somebody has changed what the journal counts on
			j.restart()
			return way, errors.Join(err, store(s.path(journalFile), &j))
		}
		if err != nil {
			return way, err
		}
	}
	return j.result(), j.removeStaging()
}

// stageUnlessRestored gives way to a restore, which needs the locks of the caller, unless it is a part of that restore.
func (s *Savepoint) stageUnlessRestored(ctx context.Context, j *journal, except []string) error {
	if len(except) > 0 {
		return s.stageAll(ctx, j, except)
	}
	return s.untilRestore(ctx, func(ctx context.Context) error { return s.stageAll(ctx, j, nil) })
}

// stageAll starts from scratch, because a power cut may have damaged what an earlier attempt has staged.
func (s *Savepoint) stageAll(ctx context.Context, j *journal, except []string) error {
	if err := j.removeStaging(); err != nil {
		return err
	}
	*j = journal{Except: except, HasChanged: j.HasChanged, Result: j.result()}
	var m manifest
	err := load(s.path(manifestFile), &m)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !m.IsSealed {
		return nil
	}
	if err != nil {
		return err
	}
	places := slices.DeleteFunc(m.Places, func(p place) bool {
		return len(p.Files) == 0 && !observe.Exists(p.Path) || isBelowAny(except, p.Path)
	})
	j.Phase = preparing
	for _, p := range places {
		j.Places = append(j.Places, rollback{Path: p.Path, Staging: stagingIn(locate.RoomFor(p.Path)), Leftover: staging.UnusedName(p.Path, "rejected")})
	}
	if err := store(s.path(journalFile), j); err != nil {
		return err
	}
	blocks, err := openBlocks(s.path(blocksFile), m.Blocks)
	if err != nil {
		return err
	}
	defer blocks.close()
	var stagers []*stager
	for i := range places {
		one := &stager{Savepoint: s, place: &places[i], plan: &j.Places[i], blocks: blocks, hasRebooted: s.boot == "" || s.boot != m.Boot, except: except}
		defer func() { one.now.close() }()
		stagers = append(stagers, one)
	}
	return s.stage(ctx, j, stagers)
}

// stage builds the earlier files, and completes the journal's plan.
func (s *Savepoint) stage(ctx context.Context, j *journal, stagers []*stager) error {
	disks := map[diskID]*disk{}
	for _, one := range stagers {
		if err := makeStaging(one.plan.Staging); err != nil {
			return err
		}
		id, err := diskOf(one.plan.Staging)
		if err != nil {
			return one.explain(err)
		}
		changed, err := one.begin(ctx)
		if err != nil {
			return one.explain(err)
		}
		if disks[id] == nil {
			disks[id] = &disk{beforeDeletion: func() error { return s.noteDeletion(j) }}
		}
		d := disks[id]
		d.stagers = append(d.stagers, one)
		for i := range changed {
			d.rest = append(d.rest, placedFile{one, &changed[i]})
		}
	}
	for _, d := range disks {
		if err := d.buildAll(ctx); err != nil {
			return err
		}
	}
	var named foreign
	for _, one := range stagers {
		if err := one.finish(ctx, &named); err != nil {
			return one.explain(err)
		}
	}
	j.Result.Kept, j.Result.Mixed, j.Result.Unknown = state.FilesOf(named.kept), state.FilesOf(named.mixed), state.FilesOf(named.unknown)
	s.logFiles("others have written %q, which stays", named.kept)
	s.logFiles("both the application and others have written %q, which goes back", named.mixed)
	s.logFiles("it is not known who has written %q, which goes back", named.unknown)
	return nil
}

// logFiles names more files than a state.WayBack has space for.
func (s *Savepoint) logFiles(format string, paths []string) {
	const most = 1000
	paths = slices.Compact(slices.Sorted(slices.Values(paths)))
	for _, name := range paths[:min(len(paths), most)] {
		s.notef(format, name)
	}
}

func (s *Savepoint) noteDeletion(j *journal) error {
	if err := s.failpoint(); err != nil || j.Result.HasDeleted {
		return err
	}
	j.HasChanged, j.Result.HasDeleted = true, true
	return store(s.path(journalFile), j)
}

// advance carries out the journal's phase, and stores the next.
func (s *Savepoint) advance(j *journal) error {
	for _, r := range j.Places {
		if !r.Change.hasWork(j.Phase) {
			continue
		}
		if err := r.carryOut(j.Phase, s.failpoint); err != nil {
			return fmt.Errorf("cannot put back the data of %s: %w", r.Path, err)
		}
		if err := atomicfile.SyncAll(r.Staging); err != nil {
			return err
		}
	}
	if err := s.failpoint(); err != nil {
		return err
	}
	j.Phase++
	for j.Phase < done && !slices.ContainsFunc(j.Places, func(r rollback) bool { return r.Change.hasWork(j.Phase) }) {
		j.Phase++
	}
	if j.Phase == done { // the changes may be many
		for i := range j.Places {
			j.Places[i].Change = change{}
		}
	}
	return store(s.path(journalFile), j)
}

func stagingIn(dir string) string { return filepath.Join(dir, ".corebox-staging-"+operation.NewID()) }

func makeStaging(dir string) error {
	if info, err := os.Lstat(filepath.Dir(dir)); err == nil && !info.IsDir() { // a service may have made lost+found a link
		return fmt.Errorf("%s is no directory; remove it", filepath.Dir(dir))
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(dir)) // each phase expects it
}

// removeStaging is safe while the services run: no link leads it out of their mount point.
func (j *journal) removeStaging() error {
	for _, r := range j.Places {
		if err := operation.RemoveStaging(r.Staging); err != nil {
			return err
		}
	}
	return nil
}
