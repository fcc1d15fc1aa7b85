package save

import (
	"context"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/savepoint"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// leaveBaselines tells the upgrade that may follow what the new snapshot has. It cannot fail the backup: without a
// baseline, an upgrade keeps all the data on the node.
func (b *backup) leaveBaselines(ctx context.Context) error {
	if b.run.request.By != transfer.ByDeploy {
		return nil
	}
	for _, c := range b.capture.copies {
		if c.err != nil {
			continue
		}
		l := b.locationOf(c)
		saved := savepoint.Saved{Place: c.Place.Path, View: c.view, Copy: c.To, Point: b.capture.point, Path: transfer.FilesPath + locate.StagedName(l.Target)}
		if err := savepoint.LeaveBaseline(ctx, b.repo, saved); err != nil {
			b.op.Notef("warning: an upgrade needs space for a copy of %s, because its files cannot be compared with the snapshot: %v", l.Name, err)
		}
	}
	return nil
}
