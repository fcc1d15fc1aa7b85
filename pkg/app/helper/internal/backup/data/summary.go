package data

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// This file runs `restic backup`, and learns the new snapshot from its output, which saves another start of restic.

// idLength is the length of a whole ID. Before version 0.15, restic reports only its beginning.
const idLength = 64

// A backupMessage is a line of `restic backup --json`.
type backupMessage struct {
	Type string `json:"message_type"`

	// The type "status" has these.
	Seconds   int64  `json:"seconds_elapsed"`
	BytesDone uint64 `json:"bytes_done"`

	// The type "summary" has these.
	ID     string `json:"snapshot_id"`
	Bytes  int64  `json:"total_bytes_processed"`
	Added  int64  `json:"data_added"`
	Packed int64  `json:"data_added_packed"` // since version 0.17
}

// stored returns by how many bytes the repository has grown.
func (m backupMessage) stored() int64 { return cmp.Or(m.Packed, m.Added) }

// save runs `restic backup`, and returns its summary.
func (b *backup) save(ctx context.Context, one run) (backupMessage, error) {
	summary, err := b.backUpWith(ctx, one, b.disks())
	b.shared.Size += summary.stored()
	return summary, err
}

// backUpWith stops restic before it fills one of some disks.
func (r *repository) backUpWith(ctx context.Context, one run, disks []string) (summary backupMessage, err error) {
	one.args = append(one.args, "--json")
	one.stdout = &lines{each: func(line string) {
		var m backupMessage
		_ = json.Unmarshal([]byte(line), &m) // any other line counts for nothing
		if m.Type == "summary" {
			summary = m
		}
		if m.Type == "status" && m.Seconds > 0 {
			r.notef("%s: %s saved after %v", r.service.Name, size.Human(m.BytesDone), time.Duration(m.Seconds)*time.Second)
		}
	}}
	err = whileSpaceLasts(ctx, disks, func(ctx context.Context) error { return r.restic(ctx, one) })
	return summary, err
}

// optionsFor returns the options with which restic saves a snapshot's time, and skips the files that have not changed.
// It would otherwise compare them with the last snapshot of any service that has the same paths.
func (b *backup) optionsFor(s transfer.Snapshot) []string {
	options := []string{"--time", s.Time.UTC().Format("2006-01-02 15:04:05.000000000")}
	if len(b.drafts) > 0 {
		return append(options, "--parent", b.drafts[len(b.drafts)-1].ID)
	}
	made := b.owner.Made(b.earlier)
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
func (b *backup) adopt(ctx context.Context, s transfer.Snapshot, summary backupMessage) error {
	b.saved.Added = summary.stored()
	if len(summary.ID) != idLength {
		return b.findSnapshot(ctx)
	}
	s.ID, s.Summary.Bytes = summary.ID, summary.Bytes
	b.snapshot = s
	return nil
}
