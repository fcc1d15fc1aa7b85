package inspect

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/box/httpprobe"
)

// This file sends logs that are too long for noded's memory. It reads all containers at once, and holds one entry of each.

// A cursor is at the oldest entry of a log that has not been sent.
type cursor struct {
	id    string // of its container, if that exists
	entry entry
	next  func() (entry, bool)
}

// streamPast is sendPast for any number of lines.
func (m *merger) streamPast(ctx context.Context, all []member, began time.Time) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var cursors []cursor
	present := shown{ids: map[string]bool{}}
	for _, c := range all {
		next, stop := iter.Pull(m.entriesOf(ctx, c, cancel))
		defer stop()
		first, exists := next()
		if exists {
			cursors = append(cursors, cursor{c.ID, first, next})
		}
		present.ids[c.ID], m.last[c.ID] = exists, began
	}
	removed := m.removedEntries(present) // AFTER the others were opened, so that none is missed during a deploy
	sortByTime(removed)
	next, stop := iter.Pull(slices.Values(removed))
	defer stop()
	if first, exists := next(); exists {
		cursors = slices.Insert(cursors, 0, cursor{entry: first, next: next})
	}
	const batchSize = 100
	var batch []entry
	for id, e := range mergeByTime(cursors) {
		m.last[id] = e.Time
		batch = append(batch, e)
		if len(batch) < batchSize {
			continue
		}
		if err := errors.Join(context.Cause(ctx), m.out.sendAll(batch)); err != nil {
			return err
		}
		batch = batch[:0]
	}
	if err := errors.Join(context.Cause(ctx), m.out.sendAll(batch)); err != nil {
		return err
	}
	return m.out.start()
}

// entriesOf leaves out all but the first few of corebox's own requests.
func (m *merger) entriesOf(ctx context.Context, c member, fail func(error)) iter.Seq[entry] {
	errEnough := errors.New("no more entries are wanted")
	return func(yield func(entry) bool) {
		marked := 0
		err := m.readUnlocked(ctx, c, query{lines: m.query.lines, Since: m.query.Since}, func(e entry) error {
			isMarked := strings.Contains(e.Message, httpprobe.Mark)
			if isMarked {
				marked++
			}
			if isMarked && marked > httpprobe.KeptLines || yield(e) {
				return nil
			}
			return errEnough
		})
		if err != nil && !errors.Is(err, errEnough) {
			fail(err)
		}
	}
}

// mergeByTime yields each entry with the ID of its cursor.
func mergeByTime(cursors []cursor) iter.Seq2[string, entry] {
	return func(yield func(string, entry) bool) {
		for len(cursors) > 0 {
			oldest := 0
			for i := range cursors {
				if cursors[i].entry.Time.Before(cursors[oldest].entry.Time) {
					oldest = i
				}
			}
			c := &cursors[oldest]
			if !yield(c.id, c.entry) {
				return
			}
			var hasMore bool
			c.entry, hasMore = c.next()
			if !hasMore {
				cursors = slices.Delete(cursors, oldest, oldest+1)
			}
		}
	}
}
