package runner

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// releaseTimeout is how long an operation waits for noded to end the hold of an earlier move.
const releaseTimeout = 30 * time.Second

// An operation moves, backs up or restores data of a group. A node has one at a time for each group.
type operation struct {
	Node
	local   project.Local
	notef   func(format string, args ...any)
	unlock  func()
	journal journal
	leftOut []string // the data that its backup has not saved
}

// A journal is what the end of an operation has to do, also after a power cut. Each entry is stored BEFORE it is needed.
type journal struct {
	Staging []string `json:"staging,omitempty"` // directories to delete
	Stopped []string `json:"stopped,omitempty"` // containers to start, in this order
	Swaps   []swap   `json:"swaps,omitempty"`   // once they are stored, ALL of them are made
}

// A swap puts staged data in its place.
type swap struct{ Staged, Path, Aside string }

// begin waits for other operations. The caller calls end.
func (n Node) begin(ctx context.Context, l project.Local, notef func(string, ...any)) (*operation, error) {
	if err := os.MkdirAll(l.Path(), 0o700); err != nil {
		return nil, err
	}
	waiting := time.AfterFunc(3*time.Second, func() {
		notef("waiting for another move, backup or restore of the group; 'systemctl stop backup-%s.SERVICE.service' on the node ends a scheduled one", l.Group)
	})
	defer waiting.Stop()
	unlock, err := lock(ctx, l.Path(project.DataLock))
	if err != nil {
		return nil, err
	}
	o := &operation{Node: n, local: l, notef: notef, unlock: unlock}
	if err := o.takeOver(ctx); err != nil {
		unlock()
		return nil, err
	}
	return o, nil
}

func (o *operation) takeOver(ctx context.Context) error {
	if err := o.cleanUp(ctx); err != nil {
		return fmt.Errorf("cannot finish an interrupted move, backup or restore: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	if await(ctx, func() (bool, error) { return len(o.local.Hold().Services) == 0, nil }) != nil {
		return errors.New("an earlier move has not ended on this node; see 'nodectl nodes'")
	}
	return nil
}

// end leaves to noded what it cannot do.
func (o *operation) end(ctx context.Context) {
	defer o.unlock()
	if err := o.cleanUp(context.WithoutCancel(ctx)); err != nil {
		o.warnf(o.local, "cannot clean up: %v", err)
	}
}

// CleanUp is the end of an operation whose process has died.
func (n Node) CleanUp(ctx context.Context, group string) error {
	o := &operation{Node: n, local: project.Local{Root: n.Root, Group: group}}
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	unlock, err := lock(brief, o.local.Path(project.DataLock))
	if errors.Is(err, context.DeadlineExceeded) { // another operation has begun, and has cleaned up
		return nil
	}
	if err != nil {
		return err
	}
	defer unlock()
	return o.cleanUp(ctx)
}

// isExclusive is false for one that only lists snapshots, and was not begun.
func (o *operation) isExclusive() bool { return o.unlock != nil }

func (o *operation) saveJournal() error {
	return atomicfile.Write(o.local.Path(project.JournalFile), encode(o.journal), 0o600)
}

// cleanUp goes by the stored journal, and may be repeated.
func (o *operation) cleanUp(ctx context.Context) error {
	text, err := os.ReadFile(o.local.Path(project.JournalFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	o.journal = journal{}
	if err := json.Unmarshal(text, &o.journal); err != nil {
		return fmt.Errorf("cannot read %s: %w", o.local.Path(project.JournalFile), err)
	}
	if err := o.evictAgain(ctx); err != nil {
		return err
	}
	if err := o.release(ctx); err != nil {
		return err
	}
	left, err := o.Docker.Client().ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add("label", operationLabel+"="+o.local.Group)})
	if err != nil {
		return fmt.Errorf("cannot list the containers: %w", err)
	}
	for _, c := range left.Items {
		o.discard(ctx, c.ID)
	}
	for _, dir := range o.journal.Staging {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	o.journal = journal{}
	return os.Remove(o.local.Path(project.JournalFile))
}

// evictAgain keeps a swap from being made under a service that release 0.4.0 has started in spite of its hold.
func (o *operation) evictAgain(ctx context.Context) error {
	if !slices.ContainsFunc(o.journal.Swaps, func(s swap) bool { return exists(s.Staged) }) {
		return nil
	}
	unlock, err := lock(ctx, o.local.Path(project.TurnLock))
	if err != nil {
		return err
	}
	defer unlock()
	return o.evict(ctx, o.local, o.local.Hold())
}

// release makes the data whole, and THEN lets the services start that the operation has held.
func (o *operation) release(ctx context.Context) error {
	for _, s := range o.journal.Swaps {
		if exists(s.Staged) {
			o.warnf(o.local, "replacing %s; data that is there is kept as %s", s.Path, s.Aside)
		}
		if err := s.make(); err != nil {
			return fmt.Errorf("cannot replace %s: %w", s.Path, err)
		}
	}
	for _, id := range o.journal.Stopped {
		_, err := o.Docker.Client().ContainerStart(ctx, id, client.ContainerStartOptions{})
		if client.IsErrConnectionFailed(err) { // any other failure is repaired and reported like that of any container
			return err
		}
	}
	if o.local.Hold().Move != "" {
		return nil
	}
	if err := o.local.SetHold(project.Hold{}); err != nil || len(o.journal.Stopped) == 0 {
		return err
	}
	o.journal.Stopped = nil
	return o.saveJournal()
}

// make may be repeated.
func (s swap) make() error {
	if _, err := os.Lstat(s.Staged); errors.Is(err, fs.ErrNotExist) {
		return atomicfile.SyncDir(filepath.Dir(s.Path))
	}
	if err := unix.Rmdir(s.Path); err != nil && !errors.Is(err, unix.ENOENT) {
		if err := unix.Renameat2(unix.AT_FDCWD, s.Path, unix.AT_FDCWD, s.Aside, unix.RENAME_NOREPLACE); err != nil {
			return err
		}
	}
	if err := os.Rename(s.Staged, s.Path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(s.Path))
}

// stage returns a new directory in another, which lasts until the operation ends.
func (o *operation) stage(parent string) (string, error) {
	dir := filepath.Join(parent, ".corebox-staging-"+rand.Text()[:8])
	o.journal.Staging = append(o.journal.Staging, dir)
	if err := o.saveJournal(); err != nil {
		return "", err
	}
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return "", err
	}
	return dir, os.Mkdir(dir, 0o700)
}
