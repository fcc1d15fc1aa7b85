package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"
	api "github.com/moby/moby/api/types/volume"

	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/box/internal/volume"
)

// VolumeUserCount returns how many containers have a volume, or may have it.
func (e *Engine) VolumeUserCount(name string) int {
	return e.UserCount(name) + len(e.unreadableUsers(name))
}

// RemoveVolume removes a volume, or fails with a conflict if a container has it. It denies
// permission for the data of a deployed application.
func (e *Engine) RemoveVolume(name string) error {
	check := e.guardDeployed()
	if err := check(name, nil); err != nil {
		return err
	}
	inner, err := e.Volumes.InnerMounts()
	if err != nil {
		return err
	}
	if path := inner[name]; path != "" {
		return errdefs.ErrConflict.WithMessage(fmt.Sprintf("remove %s: volume is in use - %s is a mount point; unmount it first", name, path))
	}
	files, err := e.detachUnused(name, func(*api.Volume) bool { return true })
	if err != nil {
		return err
	}
	return deleteVolumes(files)
}

// PruneVolumes removes the volumes that no container or deployed application has, and for which wanted is true. As in
// dockerd, a volume with driver options stays. So does one with a mount point or another's device in it,
// one that the host has mounted elsewhere, and one whose directory the engine is not known to have created.
func (e *Engine) PruneVolumes(wanted func(*api.Volume) bool) (api.PruneReport, error) {
	report := api.PruneReport{VolumesDeleted: []string{}}
	all, err := e.Volumes.List()
	if err != nil {
		return report, err
	}
	inner, err := e.Volumes.InnerMounts()
	if err != nil {
		return report, err
	}
	check := e.guardDeployed()
	isBound, err := e.volumesBoundOnHost()
	if err != nil {
		return report, err
	}
	for _, v := range all {
		isBound[e.volumeAround(hostpath.Resolve(v.Options["device"]))] = true
	}
	for _, v := range all {
		if isBound[v.Name] || e.VolumeUserCount(v.Name) > 0 || inner[v.Name] != "" || check(v.Name, nil) != nil {
			continue
		}
		files, err := e.detachUnused(v.Name, func(now *api.Volume) bool { return e.Volumes.Owns(v.Name) && len(now.Options) == 0 && wanted(now) })
		if errdefs.IsConflict(err) || errdefs.IsNotFound(err) {
			continue
		}
		if err != nil {
			return report, err
		}
		report.VolumesDeleted = append(report.VolumesDeleted, v.Name)
		report.SpaceReclaimed += uint64(Size(volume.Data(files)))
		if err := deleteVolumes(files); err != nil {
			return report, err
		}
	}
	return report, nil
}

// detachUnused decides and removes in one step. It fails with a conflict if the volume stays.
func (e *Engine) detachUnused(name string, wanted func(*api.Volume) bool) (files string, err error) {
	e.deleting.Lock()
	defer e.deleting.Unlock()
	v, err := e.Volumes.Find(name)
	if errdefs.IsDataLoss(err) {
		v, err = &api.Volume{Name: name}, nil
	}
	if err != nil {
		return "", err
	}
	if !wanted(v) {
		return "", errdefs.ErrConflict
	}
	ids := e.unreadableUsers(name)
	for _, c := range e.users(name) {
		ids = append(ids, c.Record().ID)
	}
	if len(ids) > 0 {
		slices.Sort(ids)
		return "", errdefs.ErrConflict.WithMessage(fmt.Sprintf("remove %s: volume is in use - [%s]", name, strings.Join(ids, ", ")))
	}
	return e.detach(name)
}

// detachAnonymous detaches the unnamed volumes that only this container has, except those in kept. The caller holds deleting.
func (e *Engine) detachAnonymous(r *Record, kept map[string]error) (detached []string, err error) {
	if !slices.ContainsFunc(r.Mounts, r.unnamed) {
		return nil, nil
	}
	inner, err := e.Volumes.InnerMounts()
	if err != nil {
		return nil, err
	}
	for _, p := range r.Mounts {
		if !r.unnamed(p) || e.VolumeUserCount(p.Name) > 1 || inner[p.Name] != "" || kept[p.Name] != nil {
			continue
		}
		files, err := e.detach(p.Name)
		if errdefs.IsNotFound(err) { // an earlier attempt has removed it
			continue
		}
		if err != nil {
			return detached, err
		}
		detached = append(detached, files)
	}
	return detached, nil
}

func (e *Engine) detach(name string) (files string, err error) {
	files, err = e.Volumes.Detach(name)
	if err == nil {
		e.Events.Tell(events.VolumeEventType, events.ActionDestroy, name, map[string]string{"driver": "local"})
	}
	return files, err
}

// deleteVolumes deletes what detach has left.
func deleteVolumes(detached ...string) (failed error) {
	for _, files := range detached {
		failed = errors.Join(failed, volume.Discard(files))
	}
	return failed
}

// removeUnused removes those of some volumes that no container has.
func (e *Engine) removeUnused(names []string) (failed error) {
	for _, name := range names {
		err := e.RemoveVolume(name)
		isKept := errdefs.IsConflict(err) || errdefs.IsPermissionDenied(err)
		if !errdefs.IsNotFound(err) && !isKept {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}
