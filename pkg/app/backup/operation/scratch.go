package operation

import (
	"context"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
)

// WithInstanceSpace is diskspace.WhileItLasts, also for what a container writes to its own layer and volumes.
func (o *Operation) WithInstanceSpace(ctx context.Context, dirs []string, work func(context.Context) error) error {
	found, err := o.Boxd().Info(ctx, client.InfoOptions{})
	if err != nil {
		return err
	}
	return diskspace.WhileItLasts(ctx, append(dirs, o.Local.Path(), found.Info.DockerRootDir), work)
}

// Scratch stages a directory for some bytes: in the project's own if they fit well, and otherwise on the disk of some data if that has more space.
func (o *Operation) Scratch(bytes int64, data []locate.Location) (string, error) {
	best := o.Local.Path()
	most, err := diskspace.Spare(best)
	if err != nil {
		return "", err
	}
	for _, l := range data {
		isInReach := l.IsExposed || treecopy.IsMountPoint(l.Place.Path) // of containers
		if isInReach && o.vacancy == nil {
			continue
		}
		if spare, err := diskspace.Spare(l.Place.Path); err == nil && most < 2*bytes && spare > most {
			best, most = locate.RoomFor(l.Place.Path), spare
		}
	}
	return o.Stage(best)
}
