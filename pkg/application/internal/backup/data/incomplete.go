package data

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/application/internal/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/application/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/internal/app/transfer"
)

// This file keeps a snapshot that lacks files from counting, even if no process was left to mark it.

// countTag begins the tag that says how many regular files a snapshot must have. Only snapshots of views have it.
const countTag = "count="

// countTags returns nothing for a snapshot without a view.
func (b *backup) countTags() []string {
	if !slices.ContainsFunc(b.mounts, func(m mount.Mount) bool { return b.viewAt(m.Source) != nil }) {
		return nil
	}
	count := 0
	for _, m := range b.mounts {
		switch view := b.viewAt(m.Source); {
		case view != nil:
			files, _ := view.Count()
			count += files
		case !b.Live: // whose files come and go
			count += treecopy.Count(m.Source)
		}
	}
	return []string{fmt.Sprint(countTag, count)}
}

// A listedSnapshot has what restic 0.17 and later have counted.
type listedSnapshot struct {
	transfer.Snapshot
	Summary *struct {
		Bytes int64 `json:"total_bytes_processed"`
		Files int   `json:"total_files_processed"`
	} `json:"summary"`
}

// checked marks a snapshot as incomplete if it lacks files. restic saves such a snapshot if the helper dies, and its
// views with it.
func (l listedSnapshot) checked() transfer.Snapshot {
	s := l.Snapshot
	if l.Summary == nil {
		return s
	}
	s.Summary.Bytes = l.Summary.Bytes
	if count, _ := strconv.Atoi(s.Tag(countTag)); l.Summary.Files < count { // it may have no such tag
		s.Tags = asIncomplete(s.Tags)
	}
	return s
}

// asIncomplete takes a snapshot's tags out of its series.
func asIncomplete(tags []string) []string {
	isSeries := func(tag string) bool {
		return strings.HasPrefix(tag, transfer.ByTag) || strings.HasPrefix(tag, transfer.StateTag)
	}
	return append(state.Without(tags, isSeries), transfer.StateTag+transfer.Incomplete)
}

// uncounted is for an incomplete snapshot whose mark is stored in the repository.
func uncounted(tags []string) []string {
	return state.Without(tags, func(tag string) bool { return strings.HasPrefix(tag, countTag) })
}

// markOrphans stores in the repository what checked has found, where retention and plain restic see it.
func (b *backup) markOrphans(ctx context.Context) error {
	for _, s := range b.owner.Made(b.earlier) {
		if s.Tag(transfer.StateTag) != transfer.Incomplete || s.Tag(countTag) == "" {
			continue
		}
		if err := b.do(ctx, "tag", "--set", strings.Join(uncounted(s.Tags), ","), s.ID); err != nil {
			return fmt.Errorf("the snapshot is saved, but the earlier snapshot %.8s cannot be marked as incomplete: %w", s.ID, err)
		}
	}
	return nil
}
