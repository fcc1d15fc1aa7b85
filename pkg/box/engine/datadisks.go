package engine

import (
	"errors"
	"path"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/box/internal/datadisks"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
)

// checkDataDisks must come BEFORE the engine creates a missing source. It leaves out deployed services and their
// backups, whose owner can give up a disk with a command.
func (e *Engine) checkDataDisks(r *Record) error {
	_, isBackup := r.Config.Labels[rehearsal.ExemptLabel]
	if isBackup || r.Config.Labels["io.corebox.group"] != "" {
		return nil
	}
	err := e.dataDisks.Admit(nodeRoot(), e.dataSources(r))
	if errors.Is(err, datadisks.ErrNotNoted) {
		e.config.Log.WithError(err).WithField("container", r.ID).Warn("a later start may miss that a disk is not mounted")
		return nil
	}
	return err
}

// dataSources returns the paths of the host that a container mounts. It leaves out the disks and shares that
// the engine mounts for a volume, because a start fails without them.
func (e *Engine) dataSources(r *Record) (all []string) {
	for _, p := range r.Mounts {
		switch p.Type {
		case mount.TypeBind:
			all = append(all, p.Source)
		case mount.TypeVolume:
			v, err := e.Volumes.Find(p.Name)
			if err != nil || v.Options["device"] == "" { // a missing volume is created without options
				all = append(all, e.Volumes.Path(p.Name))
			} else if path.IsAbs(v.Options["device"]) && !isOnNetwork(v.Options) {
				all = append(all, v.Options["device"])
			}
		}
	}
	return all
}
