package save

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file makes one backup of the snapshots of a run. See docs/adr/0199-a-backup-is-an-object.md.

// mates returns the backups of the run that go to the same repository, with this one.
func (b *backup) mates() []*backup {
	return state.Without(b.run.all, func(other *backup) bool { return other.shared != b.shared })
}

// isUploaded reports whether the present attempt has a snapshot that is complete.
func (b *backup) isUploaded() bool {
	return b.failure == nil && b.snapshot.ID != "" && b.snapshot.Tag(transfer.PointTag) == b.capture.point
}

func (b *backup) attempt() backupset.Attempt {
	a := backupset.Attempt{
		Cluster: b.repo.Owner.Cluster, Node: b.task.NodeName, Run: b.run.request.Run, By: b.run.request.By,
		Now: time.Now(), Project: b.capture.project, Counter: b.run.counter,
	}
	for _, mate := range b.mates() {
		a.Services, a.Previous = append(a.Services, mate.task.Service), append(a.Previous, mate.last.Backup.Run)
		if mate.last.Restored != nil {
			a.Restored = mate.last.Restored
		}
	}
	return a
}

// takeNumber gives the backup its ID at the first upload to its repository. Other repositories get the same if they can.
func (b *backup) takeNumber() backupset.ID {
	if b.shared.id.Number > 0 {
		return b.shared.id
	}
	for _, other := range b.run.repositories {
		if highest := other.history.Highest(); highest > b.run.counter.Number {
			b.run.counter = backupset.ID{Number: highest}
		}
	}
	b.shared.id = b.shared.history.Next(b.attempt())
	b.run.counter, b.run.request.Run = b.shared.id, b.shared.id.Run
	return b.shared.id
}

// record counts the backup's own snapshot as saved.
func (b *backup) record() backupset.Record {
	has, lacks := map[string]string{}, map[string]string{}
	for _, other := range b.run.all {
		switch name := other.task.Service; {
		case other == b, other.isUploaded() && other.shared == b.shared:
			has[name] = other.capture.point
		case isSpared(other.failure):
			lacks[name] = backupset.Apart
		case other.failure != nil:
			lacks[name] = backupset.Failed
		case !other.isUploaded():
			lacks[name] = backupset.Follows
		}
	}
	return b.shared.history.Record(b.attempt(), has, lacks)
}

// recordForUpload returns the tags of the record if the next snapshot completes the backup in its repository.
func (b *backup) recordForUpload() []string {
	isOpen := func(mate *backup) bool { return mate != b && !mate.isUploaded() || len(mate.capture.inodes) > 0 }
	if slices.ContainsFunc(b.mates(), isOpen) {
		return nil
	}
	return b.record().Tags()
}

// seal writes the records that no upload could carry, or that a failure has outdated. Without one, no snapshot counts.
func seal(ctx context.Context, run *backupRun) {
	for _, b := range slices.Backward(run.all) {
		if !b.isUploaded() || b.shared.isSealed {
			continue
		}
		b.shared.isSealed = true
		saved := state.Without(b.mates(), func(mate *backup) bool { return !mate.isUploaded() })
		if at := slices.IndexFunc(saved, (*backup).hasRecord); at >= 0 {
			b = saved[at]
			if !b.awaitsInVain() {
				continue
			}
		}
		tags := append(state.Without(b.snapshot.Tags, backupset.IsOfRecord), b.record().Tags()...)
		b.step(ctx, func(ctx context.Context) error {
			if err := b.retag(ctx, "--set", strings.Join(tags, ",")); err != nil {
				return fmt.Errorf("the snapshot does not count, because the backup's record cannot be written: %w", err)
			}
			return nil
		})
		failAll(saved, b.failure)
	}
}

func (b *backup) hasRecord() bool { return slices.ContainsFunc(b.snapshot.Tags, backupset.IsOfRecord) }

// awaitsInVain reports whether the record on its snapshot waits for a service in another repository, which has failed since.
func (b *backup) awaitsInVain() bool {
	r, _ := backupset.RecordIn(b.snapshot) // the caller has checked that
	return slices.ContainsFunc(b.run.all, func(other *backup) bool {
		return other.failure != nil && r.Lacks[other.task.Service] == backupset.Follows
	})
}

func isSpared(err error) bool {
	return errors.As(err, new(spared))
}
