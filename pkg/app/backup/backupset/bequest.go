package backupset

import (
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// noticeWithin is how long after a boot the cluster may not know yet that it has been replaced.
const noticeWithin = 15 * time.Minute

// Bequest takes the zero time for a cluster that knows of no successor. A server that comes back runs its missed backups
// at once, so the last snapshot before a recent boot stays in any case.
func Bequest(o transfer.Owner, all []transfer.Snapshot, replaced, now time.Time, uptime time.Duration) []transfer.Snapshot {
	if !replaced.IsZero() {
		return o.Bequest(all, replaced)
	}
	if uptime > noticeWithin {
		return nil
	}
	before := o.Bequest(all, now.Add(-uptime))
	return before[max(len(before)-1, 0):]
}
