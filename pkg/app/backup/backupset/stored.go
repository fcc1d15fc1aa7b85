package backupset

import (
	"cmp"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// runOf makes a backup of each snapshot of release 0.5.0, which has recorded no run.
func runOf(s transfer.Snapshot) string { return cmp.Or(s.Tag(transfer.RunTag), s.Original, s.ID) }
