package api

import (
	"fmt"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/volume"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

func (a *API) listVolumes(w http.ResponseWriter, r *http.Request) error {
	wanted, err := parseFilters(r, "dangling", "driver", "label", "name")
	if err != nil {
		return err
	}
	dangling, only, err := wanted.flag("dangling")
	if err != nil {
		return err
	}
	all, err := a.Engine.Volumes.List()
	if err != nil {
		return err
	}
	list := volume.ListResponse{Volumes: []volume.Volume{}}
	for _, v := range all {
		if wanted.matches("name", v.Name) && wanted.any("driver", func(s string) bool { return s == v.Driver }) &&
			wanted.labels(v.Labels) && (!only || dangling == (a.Engine.VolumeUserCount(v.Name) == 0)) {
			v.Mountpoint = a.shown(v.Mountpoint)
			list.Volumes = append(list.Volumes, v)
		}
	}
	return reply(w, http.StatusOK, list)
}

func (a *API) inspectVolume(w http.ResponseWriter, r *http.Request) error {
	v, err := a.Engine.Volumes.Find(r.PathValue("name"))
	if err != nil {
		return err
	}
	v.Mountpoint = a.shown(v.Mountpoint)
	return reply(w, http.StatusOK, v)
}

func (a *API) createVolume(w http.ResponseWriter, r *http.Request) error {
	var ask volume.CreateRequest
	if err := read(r, &ask); err != nil {
		return err
	}
	if ask.Driver != "" && ask.Driver != "local" {
		return errdefs.ErrNotFound.WithMessage(fmt.Sprintf("create %s: error looking up volume plugin %s: plugin %q not found", ask.Name, ask.Driver, ask.Driver))
	}
	if ask.ClusterVolumeSpec != nil {
		return invalid("ClusterVolumeSpec is not supported: there is no swarm mode")
	}
	if a.Engine.Volumes.Differs(ask.Name, ask.DriverOpts) {
		return errdefs.ErrConflict.WithMessage(fmt.Sprintf("create %s: the volume exists with other driver options; remove it first", ask.Name))
	}
	if ask.Name == "" {
		ask.Name, ask.Labels = engine.NewID(), engine.Unnamed(ask.Labels)
	}
	v, err := a.Engine.Volumes.Create(ask.Name, ask.DriverOpts, ask.Labels)
	if err != nil {
		return err
	}
	a.Engine.Events.Tell(events.VolumeEventType, events.ActionCreate, v.Name, map[string]string{"driver": v.Driver})
	v.Mountpoint = a.shown(v.Mountpoint)
	return reply(w, http.StatusCreated, v)
}

func (a *API) removeVolume(w http.ResponseWriter, r *http.Request) error {
	err := a.Engine.RemoveVolume(r.PathValue("name"))
	forgiven := errdefs.IsNotFound(err) && flag(r, "force")
	if err != nil && !forgiven {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// pruneVolumes removes the volumes that no container has: the nameless ones, or all.
func (a *API) pruneVolumes(w http.ResponseWriter, r *http.Request) error {
	wanted, err := parseFilters(r, "all", "label", "label!")
	if err != nil {
		return err
	}
	everything, _, err := wanted.flag("all")
	if err != nil {
		return err
	}
	everything = everything || older(r, 42) // which has no such filter, and whose clients warn of all
	report, err := a.Engine.PruneVolumes(func(v *volume.Volume) bool { return (everything || engine.Anonymous(v)) && wanted.labels(v.Labels) })
	if err != nil {
		return err
	}
	a.tellPrune(events.VolumeEventType, report.SpaceReclaimed)
	return reply(w, http.StatusOK, report)
}
