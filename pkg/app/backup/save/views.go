package save

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file has restic read a frozen view in the place of a whole copy, and tries again if a view has lost a file.
// See docs/adr/0179-frozen-views.md.

const (
	// maxAttempts copy more and more: see choiceFor.
	maxAttempts = 4
	// leastBudget is what a first attempt may copy of any data, and budgetShare is the part of larger data.
	leastBudget   = 32 << 20
	budgetDivisor = 20
	// pauseBudget is how much a pause copies from scratch, as long as another attempt can copy it beforehand.
	pauseBudget = 256 << 20
)

// errLost is the failure of an attempt that is repeated.
var errLost = errors.New("a file has changed before restic has read it")

// attempts is what a backup has learnt from the views that have lost files.
type attempts struct {
	failed  int
	lost    []frozen.Lost
	drafts  []transfer.Snapshot // of those attempts. The last is the best parent for the next
	drafted time.Time           // of the attempt that has saved the last draft
}

// since returns a time before which a file must have been changed for restic to take it from the parent, unread.
func (b *backup) since() time.Time {
	const margin = 5 * time.Second // for the files that had not settled then
	switch {
	case len(b.attempts.drafts) > 0:
		return b.attempts.drafted.Add(-margin)
	case b.isSuspect || !b.repo.WasUsed(b.last) || b.last.Node != b.task.NodeName:
		return time.Time{}
	}
	return b.last.Snapshot.Add(-min(b.last.Took, time.Hour) - margin)
}

// choiceFor takes the size of some data, and the space that the disk of its copies can spare.
func (b *backup) choiceFor(c *stagedCopy, bytes, spare int64) frozen.Choice {
	choice := frozen.Choice{Since: b.since(), Budget: max(bytes/budgetDivisor, leastBudget), Limit: b.allowanceOf(spare), Lost: b.attempts.lost}
	isDearToRepeat := c.stops || len(c.servers) > 0
	if b.attempts.failed > 0 || isDearToRepeat {
		choice.Budget = bytes
	}
	if b.attempts.failed <= 1 && !c.stops {
		choice.Last = pauseBudget
	}
	if b.attempts.failed > 1 {
		choice.Since = time.Time{}
	}
	return choice
}

// allowanceOf returns how much of the spare bytes or inodes of a disk the copies of this attempt may take.
func (b *backup) allowanceOf(spare int64) int64 {
	if b.attempts.failed == maxAttempts-1 {
		return spare - spare/10
	}
	return spare / 2
}

// beginView leaves a copy without a view if its data or the node cannot have one.
func (c *stagedCopy) beginView(ctx context.Context, b *backup) error {
	if !frozen.Suits(c.Place.Path) {
		return nil
	}
	c.view = frozen.New(c.Place.Path)
	c.view.LeaveOut(c.skips)
	began := time.Now()
	if err := c.view.Scan(ctx, false); err != nil {
		return err
	}
	c.scanTime = time.Since(began)
	bytes := c.view.Usage(nil)
	budget := b.choiceFor(c, bytes, 0).Budget
	dir, err := b.op.Scratch(budget, []locate.Location{c.Location})
	if err != nil {
		return err
	}
	c.dir = dir
	spare, err := diskspace.Spare(dir)
	if err != nil {
		return err
	}
	c.To, err = c.view.Mount(dir)
	if err != nil {
		b.op.Notef("copying all of %s, because the node %v", c.Name, err)
		c.remove()
		c.view, c.scanTime = nil, 0
		return nil
	}
	c.choice = b.choiceFor(c, bytes, spare)
	c.choice.Files = max(1, b.allowanceOf(diskspace.SpareInodes(dir)))
	return c.view.Settle(ctx, min(budget, c.choice.Limit))
}

// passOverView saves the first scan, which beginView has made. A base backup needs a scan AFTER its start.
func (c *stagedCopy) passOverView(ctx context.Context, isLast bool) error {
	if c.scanTime == 0 || c.base != nil {
		if err := c.view.Scan(ctx, isLast); err != nil {
			return err
		}
	}
	return c.view.Copy(ctx, c.choice, isLast)
}

// viewAt returns nil unless a path is that of a view. This process must not use such a path: see package frozen.
func (b *backup) viewAt(source string) *frozen.View {
	if c, found := lists.Find(b.capture.copies, func(c *stagedCopy) bool { return c.To == source }); found {
		return c.view
	}
	return nil
}

// viewMount returns the mount of one of the snapshot's views, or "". They all end with this process.
func (b *backup) viewMount() string {
	for _, m := range b.capture.mounts {
		if b.viewAt(m.Source) != nil {
			return path.Dir(m.Source)
		}
	}
	return ""
}

// usageOf takes the source of one of the backup's mounts.
func (b *backup) usageOf(source string, skips func(name string, isDir bool) bool) int64 {
	if view := b.viewAt(source); view != nil {
		return view.Usage(skips)
	}
	return treecopy.UsageWithout(source, skips)
}

// explainLoss takes the failure of a snapshot that is incomplete, and has been marked as that.
func (b *backup) explainLoss(failure error) error {
	for _, c := range b.capture.copies {
		if c.view == nil || c.err != nil || c.view.Lost().Example == "" {
			continue
		}
		lost := c.view.Lost()
		name := path.Join(b.locationOf(c).Target, lost.Example)
		b.attempts.lost = append(b.attempts.lost, lost)
		failure = fmt.Errorf("%w: %q", errLost, name)
		if b.attempts.failed == maxAttempts-1 {
			failed := *c // other backups may still get what they need from it
			failed.err = fmt.Errorf("%w for a copy of the files that keep changing, such as %q", diskspace.ErrNoSpace, name)
			failure = b.explain(&failed)
		}
	}
	return failure
}

// needsAttempt is never true after the last attempt.
func (b *backup) needsAttempt() bool {
	return errors.Is(b.failure, errLost) || errors.Is(b.failure, frozen.ErrUnprepared)
}

// saveAtOneInstant repeats the backups of all the services if one has lost a file, so that their snapshots belong together.
func saveAtOneInstant(ctx context.Context, o *operation.Operation, all []*backup, run *backupRun) {
	rest := all
	for failed := 0; ; failed++ {
		for _, b := range rest {
			b.attempts.failed = failed
		}
		began := time.Now()
		saveTogether(ctx, o, rest, run.request)
		at := slices.IndexFunc(rest, (*backup).needsAttempt)
		if at < 0 {
			break
		}
		o.Notef("trying again, because %v", rest[at].failure)
		rest = state.Without(rest, func(b *backup) bool { return b.failure != nil && !b.needsAttempt() })
		for _, b := range rest {
			if b.snapshot.Tag(transfer.PointTag) == b.capture.point {
				b.attempts.drafts, b.attempts.drafted = append(b.attempts.drafts, b.snapshot), began
			}
			harm := b.capture.harm
			b.failure = nil
			b.step(ctx, func(ctx context.Context) error { return b.prepare(ctx, o, run) })
			b.capture.harm = harm
		}
	}
	for _, b := range all {
		b.forgetDrafts(ctx)
	}
}

// forgetDrafts keeps a draft that is complete if nothing has taken its place.
func (b *backup) forgetDrafts(ctx context.Context) {
	var ids []string
	for _, draft := range b.attempts.drafts {
		if b.failure == nil || draft.Tag(transfer.StateTag) == transfer.Incomplete {
			ids = append(ids, draft.ID)
		}
	}
	if len(ids) > 0 && b.repo != nil {
		_ = b.repo.Do(ctx, append([]string{"forget"}, ids...)...) // or else they expire
	}
	b.attempts = attempts{}
}
