package api

import (
	"maps"
	"net/http"
	"net/netip"
	"path"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/storage"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/freezer"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// driver is what Docker calls the way in which containers keep their files.
const driver = "overlay2"

// An inspection is the answer of the versions of the API that we speak.
type inspection struct {
	container.InspectResponse
	Config          containerConfig
	NetworkSettings networkSettings
	Pressure        map[string]runtime.Pressure `json:",omitempty"` // which Docker does not tell
	freezer.Inspection
}

// containerConfig has the MAC address that was requested for the first network, which the types have no more.
type containerConfig struct {
	*container.Config
	MacAddress network.HardwareAddr `json:",omitempty"`
}

// networkSettings has a container's addresses on the usual network a second time, in places where
// scripts look for them. Later versions of the API, and so the types, have not.
type networkSettings struct {
	SandboxID, SandboxKey string
	Ports                 network.PortMap
	Networks              map[string]*network.EndpointSettings

	EndpointID                                         string
	IPAddress, Gateway, GlobalIPv6Address, IPv6Gateway netip.Addr
	IPPrefixLen, GlobalIPv6PrefixLen                   int
	MacAddress                                         network.HardwareAddr
}

func (a *API) inspectContainer(w http.ResponseWriter, r *http.Request, c *engine.Container) error {
	d := a.describe(r, c)
	if flag(r, "size") {
		record := c.Record()
		own, all := a.Engine.Sizes(&record)
		d.SizeRw, d.SizeRootFs = &own, &all
	}
	return reply(w, http.StatusOK, d)
}

func (a *API) describe(request *http.Request, c *engine.Container) inspection {
	r := c.Record()
	i := container.InspectResponse{
		ID: r.ID, Created: r.Created.Format(time.RFC3339Nano), Path: r.Args[0], Args: r.Args[1:], Image: r.ImageID, Name: "/" + r.Name,
		RestartCount: r.Restarts, Driver: driver, GraphDriver: &storage.DriverData{Name: driver, Data: a.shownLayers(a.Engine.Overlay(c, &r))}, Platform: "linux", HostConfig: r.Host, Config: r.Config, Mounts: a.shownMounts(mountPoints(&r)),
		AppArmorProfile: r.AppArmorProfile(),
		State: &container.State{
			Status: r.Status, Running: active(&r), Paused: r.Status == container.StatePaused, Restarting: r.Status == container.StateRestarting,
			OOMKilled: r.OOMKilled, Pid: r.PID, ExitCode: r.ExitCode, Error: r.Error,
			StartedAt: r.StartedAt.Format(time.RFC3339Nano), FinishedAt: r.FinishedAt.Format(time.RFC3339Nano),
		},
	}
	host := *r.Host
	host.LogConfig = r.EffectiveLogConfig()
	if len(host.Links) > 0 {
		host.Links = a.Engine.Links(&r)
	}
	i.HostConfig = &host
	i.State.Health = c.Health()
	i.ExecIDs = a.Engine.ExecIDs(c)
	i.LogPath, i.ResolvConfPath, i.HostnamePath, i.HostsPath = a.Engine.Files(r.ID)
	for _, path := range []*string{&i.LogPath, &i.ResolvConfPath, &i.HostnamePath, &i.HostsPath} {
		*path = a.shown(*path)
	}
	n := networkSettings{Ports: ports(&r), Networks: namedEndpoints(request, &r)}
	if n.SandboxKey = a.Engine.Sandbox(&r); n.SandboxKey != "" {
		n.SandboxID = r.ID
	}
	if usual := r.Networks[network.NetworkBridge]; usual != nil {
		n.EndpointID, n.IPAddress, n.IPPrefixLen, n.Gateway, n.MacAddress = usual.EndpointID, usual.IPAddress, usual.IPPrefixLen, usual.Gateway, usual.MacAddress
		n.GlobalIPv6Address, n.GlobalIPv6PrefixLen, n.IPv6Gateway = usual.GlobalIPv6Address, usual.GlobalIPv6PrefixLen, usual.IPv6Gateway
	}
	first := string(r.Host.NetworkMode)
	if found, err := a.Engine.Networks.Find(first); err == nil {
		first = found.Name
	}
	return inspection{i, containerConfig{r.Config, r.MACs[first]}, n, a.Engine.Pressure(&r), freezer.Inspection{LastFreeze: c.LastFreeze()}}
}

// active is what Docker calls running, which includes the wait before a restart.
func active(r *engine.Record) bool { return r.Running() || r.Status == container.StateRestarting }

// mountPoints returns a container's mounts, with the tmpfs mounts of HostConfig.Mounts; never nil.
func mountPoints(r *engine.Record) []container.MountPoint {
	points := append([]container.MountPoint{}, r.Mounts...)
	for _, m := range r.Host.Mounts {
		if m.Type == mount.TypeTmpfs {
			points = append(points, container.MountPoint{Type: m.Type, Destination: path.Clean(m.Target), RW: !m.ReadOnly})
		}
	}
	return points
}

// ports returns all ports that a container offers, published or not.
func ports(r *engine.Record) network.PortMap {
	all := network.PortMap{}
	if !r.Running() {
		return all
	}
	for port := range r.Config.ExposedPorts {
		all[port] = nil
	}
	maps.Copy(all, r.Ports)
	return all
}
