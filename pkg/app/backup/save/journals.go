package save

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
)

// This file gives the copy of a mounted database the journals that its containers have. See package dbfile.

// foldJournals must follow the last pass while the writers are still paused or stopped.
func (c *stagedCopy) foldJournals(ctx context.Context) error {
	if !observe.IsFile(c.Place.Path) {
		return nil
	}
	file, err := c.observer.MountedFile(ctx, c.Place.Path)
	if err == nil {
		err = file.FoldCopy(ctx, observe.RealPath(c.To))
	}
	if err != nil {
		return fmt.Errorf("cannot complete the copy of %s: %w", c.Name, err)
	}
	return nil
}

// needsJournal reports whether some data is a file that would lack commits if it were read in place. In doubt it is.
func (b *backup) needsJournal(ctx context.Context, l locate.Location) bool {
	if !observe.IsFile(l.Place.Path) {
		return false
	}
	file, err := b.op.Host().MountedFile(ctx, l.Place.Path)
	return err != nil || file.HasJournal()
}

// isCopied reports whether restic reads a copy of some data.
func (b *backup) isCopied(l locate.Location) bool {
	return slices.ContainsFunc(b.capture.copies, func(c *stagedCopy) bool { return c.Place.Path == l.Place.Path })
}

// fallsBackToLive reports whether a live backup reads a database in place after all, because its copy did not fit.
func (b *backup) fallsBackToLive(c *stagedCopy) bool {
	return b.repo.Settings.Live && isTooLarge(c.err) && !c.IsExposed && observe.IsFile(c.Place.Path)
}

func (b *backup) addWithoutJournal(l locate.Location, cause error) {
	b.add(l, l.Place.Path)
	text := fmt.Sprintf("%s is saved without the latest commits, which are in a journal in its container, because %v; mount its directory instead", l.Name, cause)
	b.saved.Warning = cmp.Or(b.saved.Warning, observe.Redact(b.op.Local, text))
}
