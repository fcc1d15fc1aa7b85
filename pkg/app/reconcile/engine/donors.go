package engine

import (
	"context"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

func (e *Engine) Reinstate(ctx context.Context, d state.Donor) error {
	var old container.InspectResponse
	if err := json.Unmarshal(d.Inspected, &old); err != nil {
		return err
	}
	if image, err := e.Engine.ImageInspect(ctx, old.Config.Image); err != nil || image.ID != old.Image { // its tag has moved
		old.Config.Image = old.Image
	}
	if old.HostConfig.NetworkMode.IsContainer() { // the engine has copied these, and refuses them
		old.Config.Hostname, old.Config.ExposedPorts = "", nil
	}
	old.HostConfig.VolumesFrom = nil
	for _, m := range old.Mounts {
		switch m.Type {
		case mount.TypeVolume:
			addMount(old.HostConfig, mount.Mount{Type: m.Type, Source: m.Name, Target: m.Destination, ReadOnly: !m.RW})
		case mount.TypeBind:
			addMount(old.HostConfig, mount.Mount{Type: m.Type, Source: m.Source, Target: m.Destination, ReadOnly: !m.RW})
		}
	}
	endpoints := map[string]*network.EndpointSettings{}
	for name, had := range old.NetworkSettings.Networks {
		endpoints[name] = &network.EndpointSettings{IPAMConfig: had.IPAMConfig, Links: had.Links, Aliases: had.Aliases, DriverOpts: had.DriverOpts, GwPriority: had.GwPriority}
	}
	_, err := e.Engine.ContainerCreate(ctx, client.ContainerCreateOptions{
		Name: d.Name, Config: old.Config, HostConfig: old.HostConfig, NetworkingConfig: &network.NetworkingConfig{EndpointsConfig: endpoints},
	})
	if err != nil && !errdefs.IsConflict(err) {
		return err
	}
	if !d.WasActive {
		return nil
	}
	_, err = e.Engine.ContainerStart(ctx, d.Name, client.ContainerStartOptions{})
	return err
}

// addMount leaves a target that has a source already.
func addMount(host *container.HostConfig, m mount.Mount) {
	isBound := slices.ContainsFunc(host.Binds, func(bind string) bool { return strings.Contains(bind+":", ":"+m.Target+":") })
	switch at := slices.IndexFunc(host.Mounts, func(has mount.Mount) bool { return path.Clean(has.Target) == m.Target }); {
	case at < 0 && !isBound:
		host.Mounts = append(host.Mounts, m)
	case at >= 0 && host.Mounts[at].Source == "":
		host.Mounts[at] = m
	}
}
