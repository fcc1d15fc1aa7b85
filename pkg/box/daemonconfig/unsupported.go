package daemonconfig

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// An absent setting is one of dockerd's that boxd does not have.
type absent struct {
	keys   string   // separated by spaces
	same   []string // JSON values that describe what boxd does anyway
	reason string
	refuse bool // going on without it would weaken security
}

func absentSettings() []absent {
	unset := []string{"false", "0"}
	return []absent{
		{"authorization-plugins", nil, "there are no plugins, so requests would not be authorized", true},
		{"rootless", unset, "boxd runs as root", true},
		{"selinux-enabled", unset, "containers get no SELinux labels", false},
		{"live-restore", []string{"true"}, "containers always outlive the daemon", false},
		{"shutdown-timeout", nil, "at host shutdown each container gets its own stop timeout", false},
		{"storage-driver", []string{`"overlay2"`, `"overlayfs"`}, "the storage driver is overlay2", false},
		{"storage-opts", nil, "use 'box run --storage-opt size=' for a container", false},
		{"exec-opts", []string{`["native.cgroupdriver=cgroupfs"]`}, "the cgroup driver is cgroupfs", false},
		{"default-runtime", []string{`"runc"`}, "the only runtime is the built-in runc, so containers would be less isolated than asked", true},
		{"runtimes", nil, "the only runtime is the built-in runc", false},
		{"containerd containerd-namespace containerd-plugin-namespace containerd-plugins-namespace cri-containerd", unset, "boxd does not use containerd", false},
		{"init-path userland-proxy-path", nil, "the program is built in", false},
		{"default-gateway default-gateway-v6", nil, "the gateway is the bridge's address; see bip and bip6", false},
		{"host-gateway-ips", nil, "use host-gateway-ip", false},
		{"ip6tables", []string{"true"}, "the setting iptables covers IPv6 too", false},
		{"firewall-backend", []string{`"nftables"`}, "the firewall is nftables", false},
		{"cpu-rt-period cpu-rt-runtime", unset, "set the real-time budget on the parent cgroup", false},
		{"oom-score-adjust", unset, "set OOMScoreAdjust= in boxd.service", false},
		{"metrics-addr", nil, "boxd has no metrics endpoint", false},
		{"api-cors-header min-api-version", nil, "the API cannot be configured", false},
		{"allow-nondistributable-artifacts", nil, "a push always sends all layers", false},
		{"builder", nil, "the builder cannot be configured here", false},
		{"features", []string{`{"buildkit":true}`, `{"cdi":true}`, `{"buildkit":true,"cdi":true}`, `{"cdi":true,"buildkit":true}`}, "there are no feature switches", false},
		{"experimental", unset, "there are no experimental features", false},
		{"raw-logs", []string{"true", "false"}, "the log is never coloured", false},
		{"network-control-plane-mtu network-diagnostic-port node-generic-resources swarm-default-advertise-addr swarm-raft-election-tick swarm-raft-heartbeat-tick",
			unset, "there is no swarm mode", false},
	}
}

func (c *Config) applyUnsupported(file, key string, value json.RawMessage) error {
	all := absentSettings()
	i := slices.IndexFunc(all, func(a absent) bool { return slices.Contains(strings.Fields(a.keys), key) })
	if i < 0 {
		return errors.New("unknown setting")
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, value); err != nil {
		return err
	}
	switch a := all[i]; {
	case slices.Contains(append(a.same, "null", `""`, "[]", "{}"), compact.String()):
	case a.refuse:
		return errors.New("not supported: " + a.reason)
	default:
		c.warn("%s: %q is ignored: %s", file, key, a.reason)
	}
	return nil
}
