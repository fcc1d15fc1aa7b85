package engine

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/box/spec"
)

// Ignored returns a warning for each setting of a request that Create accepts although it has
// no effect. Call it BEFORE Create, which makes the volumes.
func (e *Engine) Ignored(ask container.CreateRequest) []string {
	config, host := cmp.Or(ask.Config, &container.Config{}), cmp.Or(ask.HostConfig, &container.HostConfig{})
	logs := container.LogConfig{Type: cmp.Or(host.LogConfig.Type, e.LogDriver()), Config: host.LogConfig.Config}
	warnings := slices.Concat(spec.Ignored(spec.Input{Config: config, Host: host, CgroupV2: unified(), Allowed: bounding(), AppArmor: appArmor.Choose(host, false)}), spec.IgnoredLogOptions(logs))
	if host.OomScoreAdj != 0 && OOMScore(host.OomScoreAdj) != host.OomScoreAdj {
		warnings = append(warnings, "OomScoreAdj cannot be applied: the daemon lacks CAP_SYS_RESOURCE")
	}
	for _, m := range host.Mounts {
		if hasTmpfs(&container.HostConfig{Tmpfs: host.Tmpfs}, path.Clean(m.Target)) {
			warnings = append(warnings, fmt.Sprintf("the mount at %s is hidden: Tmpfs has the same path", path.Clean(m.Target)))
		}
		if o := m.VolumeOptions; o != nil && o.DriverConfig != nil && e.Volumes.Differs(m.Source, o.DriverConfig.Options) {
			warnings = append(warnings, fmt.Sprintf("DriverConfig of the mount at %s is ignored: the volume %s exists with other options", path.Clean(m.Target), m.Source))
		}
	}
	r := &Record{Host: host, Networks: map[string]*network.EndpointSettings{}}
	if ask.NetworkingConfig != nil {
		for name, settings := range ask.NetworkingConfig.EndpointsConfig {
			r.Networks[name] = cmp.Or(settings, &network.EndpointSettings{})
		}
	}
	e.firstNetwork(r)
	return append(warnings, e.ignoredByNetwork(r, config.NetworkDisabled)...)
}

func (e *Engine) ignoredByNetwork(r *Record, disabled bool) (warnings []string) {
	connected, reachable, linked := plugged(r) && !disabled, false, false
	for name, s := range r.Networks {
		one, err := e.Networks.Find(name)
		reachable = reachable || err != nil || one.Driver == "bridge" && !one.Internal
		linked = linked || name == network.NetworkBridge || len(s.Links) > 0 // docker sends links in both places
		if len(s.Aliases) > 0 && (name == network.NetworkBridge || !connected) {
			warnings = append(warnings, "Aliases are ignored on the network "+name+": only user-defined networks have DNS")
		}
		if (s.IPAMConfig != nil && s.IPAMConfig.IPv4Address.IsValid() || len(s.MacAddress) > 0 || len(s.DriverOpts) > 0) && !connected {
			warnings = append(warnings, "IPAMConfig, MacAddress and DriverOpts are ignored on the network "+name+": the container has no interface of its own")
		}
	}
	if len(r.Host.Links) > 0 && (!connected || !linked) {
		warnings = append(warnings, "Links of HostConfig work only on the default bridge; on other networks use those of the endpoint")
	}
	switch {
	case len(r.Host.PortBindings) == 0 && !r.Host.PublishAllPorts:
	case r.Host.NetworkMode.IsHost():
		warnings = append(warnings, "Published ports are discarded when using host network mode")
	case !connected || !reachable:
		warnings = append(warnings, "PortBindings and PublishAllPorts are ignored until the container is on a bridge network that is not internal")
	}
	return warnings
}
