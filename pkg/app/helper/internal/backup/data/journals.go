package data

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/dbfile"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/transfer"
)

// This file gives the copy of a mounted database the journals that its containers have. See package dbfile.

// foldJournals must follow the last pass while the writers are still paused or stopped.
func (c *stagedCopy) foldJournals(ctx context.Context) error {
	if !observe.IsFile(c.place.Path) {
		return nil
	}
	file, err := c.observer.MountedFile(ctx, c.place.Path)
	if err == nil {
		err = file.FoldCopy(ctx, observe.RealPath(c.to))
	}
	if err != nil {
		return fmt.Errorf("cannot complete the copy of %s: %w", c.Name, err)
	}
	return nil
}

// needsJournal reports whether some data is a file that would lack commits if it were read in place. In doubt it is.
func (b *backup) needsJournal(ctx context.Context, l location) bool {
	if !observe.IsFile(l.place.Path) {
		return false
	}
	file, err := b.host(b.local).MountedFile(ctx, l.place.Path)
	return err != nil || file.HasJournal()
}

// isCopied reports whether restic reads a copy of some data.
func (b *backup) isCopied(l location) bool {
	return slices.ContainsFunc(b.copies, func(c *stagedCopy) bool { return c.place.Path == l.place.Path })
}

// fallsBackToLive reports whether a live backup reads a database in place after all, because its copy did not fit.
func (b *backup) fallsBackToLive(c *stagedCopy) bool {
	return b.Live && isTooLarge(c.err) && !c.isExposed && observe.IsFile(c.place.Path)
}

func (b *backup) addWithoutJournal(l location, cause error) {
	b.add(l, l.place.Path)
	text := fmt.Sprintf("%s is saved without the latest commits, which are in a journal in its container, because %v; mount its directory instead", l.Name, cause)
	b.saved.Warning = cmp.Or(b.saved.Warning, observe.Redact(b.local, text))
}

// fold completes the files that have arrived from a host that is no node.
func (s *session) fold(ctx context.Context, journals []transfer.Journal) error {
	for _, j := range journals {
		at := slices.IndexFunc(s.arrivals, func(a arrival) bool { return a.Service == j.Service && a.Target == j.Target })
		if at < 0 {
			return fmt.Errorf("nothing has arrived for %s of service %s", j.Target, j.Service)
		}
		if !observe.IsFile(s.arrivals[at].staged) { // a directory has no journal beside it
			continue
		}
		if err := dbfile.FoldReceived(ctx, s.arrivals[at].staged, j); err != nil {
			return err
		}
	}
	return nil
}
