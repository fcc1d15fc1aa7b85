package save

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// This file runs `restic backup`, and learns the new snapshot from its output, which saves another start of restic.

// idLength is the length of a whole ID. Before version 0.15, restic reports only its beginning.
const idLength = 64

// save runs `restic backup`, and returns its summary.
func (b *backup) save(ctx context.Context, one repository.Run) (restic.Summary, error) {
	summary, err := b.repo.BackUp(ctx, one, b.repo.Disks())
	b.shared.Size += summary.Stored()
	return summary, err
}

// optionsFor returns the options with which restic saves a snapshot's time, and skips the files that have not changed.
// It would otherwise compare them with the last snapshot of any service that has the same paths.
func (b *backup) optionsFor(s transfer.Snapshot) []string {
	options := []string{"--time", s.Time.UTC().Format("2006-01-02 15:04:05.000000000")}
	if len(b.attempts.drafts) > 0 {
		return append(options, "--parent", b.attempts.drafts[len(b.attempts.drafts)-1].ID)
	}
	made := b.repo.Owner.Made(b.earlier)
	hasFailedCheck := b.shared.Serial > 0 && b.shared.Checked.IsZero() // a repair may have taken parts from the parent
	if len(made) == 0 || b.isSuspect || hasFailedCheck {
		return append(options, "--force")
	}
	parent := made[len(made)-1] // after a change of the mounts it still has most files
	for _, other := range made {
		if slices.Equal(slices.Sorted(slices.Values(other.Paths)), s.Paths) {
			parent = other
		}
	}
	return append(options, "--parent", parent.ID)
}

// adopt completes the new snapshot with what restic has said of it. It then lacks only its Tree.
func (b *backup) adopt(ctx context.Context, s transfer.Snapshot, summary restic.Summary) error {
	b.saved.Added = summary.Stored()
	if len(summary.ID) != idLength {
		return b.findSnapshot(ctx)
	}
	s.ID, s.Summary.Bytes = summary.ID, summary.Bytes
	b.snapshot = s
	return nil
}
