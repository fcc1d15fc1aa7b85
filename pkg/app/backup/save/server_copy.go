package save

import (
	"cmp"
	"context"
	"os"
	"path"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pause"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

// This file has a database server take part in the copy of its files: with a base backup, or with a lock around the pause.

// A baseBackup is the base backup of a server whose data directory is in a stagedCopy.
type baseBackup struct {
	*database.BaseBackup
	dir string // in the container
}

// firstPass takes a base backup during the pass, if one of the copy's servers can.
func (c *stagedCopy) firstPass(ctx context.Context) {
	for _, server := range c.servers {
		if c.err != nil || c.base != nil {
			break
		}
		if begun := server.BeginBaseBackup(ctx); begun != nil {
			c.base = &baseBackup{begun, server.Dir}
			c.selector().LeaveOut(c.inBase(begun.Skips))
		}
	}
	c.advance(ctx, false)
	if c.base == nil {
		return
	}
	if c.err != nil || c.base.End(ctx) != nil { // as when the server has restarted
		c.closeBase()
		c.selector().LeaveOut(nil)
		return
	}
	c.selector().Keep(c.inBase(c.base.Keeps))
	c.advance(ctx, false) // for the WAL, which would otherwise all be left to the pause
}

// inBase turns a test for the names in the data directory into a test for the names in the copy.
func (c *stagedCopy) inBase(test func(name string) bool) func(name string, isDir bool) bool {
	dir := c.base.dir
	return func(name string, _ bool) bool {
		rest, isBelow := spec.Below(dir, path.Join(c.Target, name))
		return isBelow && test(rest)
	}
}

// completeBase comes after the last pass.
func (c *stagedCopy) completeBase() {
	defer c.closeBase()
	if c.base == nil || c.err != nil {
		return
	}
	if c.view != nil {
		c.err = c.labelView()
		return
	}
	dir, err := c.open(c.base.dir)
	if err != nil {
		c.err = err
		return
	}
	defer func() { _ = dir.Close() }() // each write has reported its error
	c.err = c.base.Complete(dir)
}

func (c *stagedCopy) labelView() error {
	dir := c.nameOf(c.base.dir)
	label, err := c.base.Label(func(name string) bool { return c.view.Has(path.Join(dir, name)) })
	if err != nil {
		return err
	}
	return c.view.Put(dir, database.LabelFile, label)
}

// nameOf returns the name that a path of the container has in the copy.
func (c *stagedCopy) nameOf(dir string) string {
	rest, _ := spec.Below(c.Target, dir)
	return cmp.Or(rest, ".")
}

func (c *stagedCopy) closeBase() {
	if c.base != nil {
		c.base.Close()
		c.base = nil
	}
}

// open returns the copy of a directory of the container. No link leads out of the copy.
func (c *stagedCopy) open(dir string) (*os.Root, error) {
	top, err := os.OpenRoot(c.To)
	if err != nil {
		return nil, err
	}
	defer func() { _ = top.Close() }() // it was only read
	return top.OpenRoot(c.nameOf(dir))
}

// underLocks runs a pause while the servers of some copies hold their locks. The locks and the pause together keep no
// write waiting for longer than the pause alone may. A copy fails if its lock does.
func underLocks(ctx context.Context, copies []*stagedCopy, paused func(context.Context) error) error {
	type held struct {
		*database.Lock
		of *stagedCopy
	}
	var locks []held
	for _, c := range copies {
		for _, server := range c.servers {
			lock, err := server.Lock(ctx)
			c.err = cmp.Or(c.err, err)
			if lock != nil {
				locks = append(locks, held{lock, c})
			}
		}
	}
	limited := ctx
	if len(locks) > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithDeadlineCause(ctx, locks[0].Began.Add(pause.Limit-time.Second), pause.ErrTooLong)
		defer cancel()
	}
	err := paused(limited)
	for _, lock := range slices.Backward(locks) {
		lock.of.err = cmp.Or(lock.of.err, lock.Release(ctx))
	}
	return err
}
