package runs

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
)

// AppendOnly is what the owner is told of a destination that refuses deletions. It is no problem.
const AppendOnly = "the destination refuses to delete, so the expired snapshots stay until you run 'appctl backups DESTINATION --expire' with credentials that may"

// An Upkeep is what the backups know of a repository. Each service that uses the repository records a copy, and
// LatestUpkeep says which copy counts. Without any, all upkeep is due.
type Upkeep struct {
	ID     uint32 `json:"id"`     // of the repository. A directory has another on each node
	Serial int64  `json:"serial"` // is higher after each run of backups

	Checked time.Time `json:"checked,omitzero"` // when it last passed its check; zero since damage was found
	Pruned  time.Time `json:"pruned,omitzero"`
	// KeepsExpired says that the destination has refused the last deletion.
	KeepsExpired bool `json:"keepsExpired,omitempty"`

	// Size is how many bytes its data takes at the destination: the last measurement, and all uploads since.
	// It is not known while Measured is zero.
	Size int64 `json:"size,omitempty"`
	// Growth is in bytes a day between the last two measurements, after retention. It is nil before the second.
	Growth       *int64    `json:"growth,omitempty"`
	Measured     time.Time `json:"measured,omitzero"`
	MeasuredSize int64     `json:"measuredSize,omitempty"`
}

// Measure takes the size of the whole repository. A measurement soon after the last says nothing about a day's growth.
func (u *Upkeep) Measure(size int64, now time.Time) {
	const day = 24 * time.Hour
	u.Size = size
	elapsed := now.Sub(u.Measured)
	if elapsed.Abs() < day/2 {
		return
	}
	if !u.Measured.IsZero() && elapsed > 0 {
		u.Growth = new(int64(float64(size-u.MeasuredSize) * float64(day) / float64(elapsed)))
	}
	u.Measured, u.MeasuredSize = now, size
}

// LatestUpkeep returns what some records know of the repository with an ID. Of two nodes that have written at once,
// the one with the older check counts, because it may have found damage.
func LatestUpkeep(records []Record, id uint32) Upkeep {
	latest := Upkeep{ID: id}
	for _, r := range records {
		u := r.Upkeep
		isLater := u.Serial > latest.Serial || u.Serial == latest.Serial && u.Checked.Before(latest.Checked)
		if u.ID == id && isLater {
			latest = u
		}
	}
	return latest
}

// LastBackup returns the backup with the highest number that some records know of.
func LastBackup(records []Record) (last backupset.ID) {
	for _, r := range records {
		if r.Backup.Number > last.Number {
			last = r.Backup
		}
		if r.Restored != nil && r.Restored.Settled > last.Number { // all that a new cluster knows
			last = backupset.ID{Number: r.Restored.Settled}
		}
	}
	return last
}

// ReadGroup returns all the records of a group. It asks a quorum.
func ReadGroup(ctx context.Context, store clientv3.KV, group string) ([]Record, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	entries, _, err := Records.Below(group+".").Fetch(ctx, store)
	if err != nil {
		return nil, fmt.Errorf("cannot read the last runs from the store: %w", err)
	}
	records := make([]Record, len(entries))
	for i, e := range entries {
		records[i] = e.Value // a damaged record knows nothing
	}
	return records, nil
}

// ReadUpkeep returns the LatestUpkeep of all the records of a group.
func ReadUpkeep(ctx context.Context, store clientv3.KV, group string, id uint32) (Upkeep, error) {
	records, err := ReadGroup(ctx, store, group)
	return LatestUpkeep(records, id), err
}
