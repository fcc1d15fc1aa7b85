package save

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file keeps a snapshot that lacks files from counting, even if no process was left to mark it.

// countTags returns nothing for a snapshot without a view.
func (b *backup) countTags() []string {
	if !slices.ContainsFunc(b.capture.mounts, func(m mount.Mount) bool { return b.viewAt(m.Source) != nil }) {
		return nil
	}
	count := 0
	for _, m := range b.capture.mounts {
		switch view := b.viewAt(m.Source); {
		case view != nil:
			files, _ := view.Count()
			count += files
		case !b.repo.Settings.Live: // whose files come and go
			count += treecopy.Count(m.Source)
		}
	}
	return []string{fmt.Sprint(transfer.CountTag, count)}
}

// uncounted is for an incomplete snapshot whose mark is stored in the repository.
func uncounted(tags []string) []string {
	return state.Without(tags, func(tag string) bool { return strings.HasPrefix(tag, transfer.CountTag) })
}

// markOrphans stores in the repository what checked has found, where retention and plain restic see it.
func (b *backup) markOrphans(ctx context.Context) error {
	for _, s := range b.repo.Owner.Made(b.earlier) {
		if s.Tag(transfer.StateTag) != transfer.Incomplete || s.Tag(transfer.CountTag) == "" {
			continue
		}
		if err := b.repo.Do(ctx, "tag", "--set", strings.Join(uncounted(s.Tags), ","), s.ID); err != nil {
			return fmt.Errorf("the snapshot is saved, but the earlier snapshot %.8s cannot be marked as incomplete: %w", s.ID, err)
		}
	}
	return nil
}
