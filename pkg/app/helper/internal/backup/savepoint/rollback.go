package savepoint

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/locate"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/staging"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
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
}

// A rollback is that of one place.
type rollback struct {
	Path     string
	Staging  string
	Leftover string // it exists only if something has left
	Change   change
}

// RollBack makes the places as they were at Seal, while NOTHING uses them. It returns the leftovers, which have the files
// that were written since. It replaces nothing until all earlier files are on the node.
//
// After an error it must be repeated before anything uses the data. It does nothing if it has succeeded before, or if
// there is no sealed savepoint.
func (s *Savepoint) RollBack(ctx context.Context, _ []string) (way state.WayBack, err error) {
	way.Leftovers, err = s.rollBack(ctx)
	return way, err
}

func (s *Savepoint) rollBack(ctx context.Context) (leftovers []string, err error) {
	if err := s.FreeReserves(); err != nil {
		return nil, err
	}
	var j journal
	err = load(s.path(journalFile), &j)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if j.Phase <= preparing {
		if err := s.stageAll(ctx, &j); err != nil {
			return nil, errors.Join(err, j.removeStaging())
		}
	}
	for j.Phase >= preparing && j.Phase < done {
		if err := s.advance(&j); err != nil {
			return nil, err
		}
	}
	for _, r := range j.Places {
		if observe.Exists(r.Leftover) {
			leftovers = append(leftovers, r.Leftover)
		}
	}
	return leftovers, j.removeStaging()
}

// stageAll starts from scratch, because a power cut may have damaged what an earlier attempt has staged.
func (s *Savepoint) stageAll(ctx context.Context, j *journal) error {
	if err := j.removeStaging(); err != nil {
		return err
	}
	*j = journal{}
	var m manifest
	err := load(s.path(manifestFile), &m)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !m.IsSealed {
		return nil
	}
	if err != nil {
		return err
	}
	j.Phase = preparing
	var places []place
	for _, p := range m.Places {
		if len(p.Files) == 0 && !observe.Exists(p.Path) {
			continue
		}
		places = append(places, p)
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
	for i, p := range places {
		r := &j.Places[i]
		if err := makeStaging(r.Staging); err != nil {
			return err
		}
		one := stager{Savepoint: s, place: p, blocks: blocks, hasRebooted: s.boot == "" || s.boot != m.Boot, dir: r.Staging}
		r.Change, err = one.stage(ctx)
		if err != nil {
			return fmt.Errorf("cannot get the earlier data of %s ready: %w", p.Path, err)
		}
	}
	return nil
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
