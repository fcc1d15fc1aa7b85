package engine

import (
	"cmp"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/box/network"
)

func (e *Engine) networkConfig() network.Config {
	c := e.config.Network
	c.Bridge.Address, c.NoFirewall = cmp.Or(e.config.Bridge, c.Bridge.Address), e.config.Open || c.NoFirewall
	socket := filepath.Join(e.config.Run, "boxnet", "socket")
	c.Helper = &network.Helper{Socket: socket, Command: func() *exec.Cmd { return e.applet("boxnet", socket) }}
	return c
}

func (e *Engine) keepRules() {
	if err := e.Networks.KeepRules(e.ctx, filepath.Join(e.config.Run, ruleset.EngineSeal)); err != nil {
		e.config.Log.WithError(err).Error("nftables rules that another program removes will not be restored")
	}
}

// Labels returns the daemon's labels; never nil.
func (e *Engine) Labels() []string { return append([]string{}, e.config.Labels...) }

// LogDriver returns the log driver of containers that name none.
func (e *Engine) LogDriver() string { return cmp.Or(e.config.Defaults.LogConfig.Type, "json-file") }

// logConfig adds the daemon's log options if the container uses the daemon's driver.
func (e *Engine) logConfig(asked container.LogConfig) container.LogConfig {
	asked.Type = cmp.Or(asked.Type, e.LogDriver())
	if defaults := e.config.Defaults.LogConfig.Config; len(defaults) > 0 && asked.Type == e.LogDriver() {
		merged := maps.Clone(defaults)
		maps.Copy(merged, asked.Config)
		asked.Config = merged
	}
	return asked
}

// withDNS returns a copy of r with the daemon's DNS settings where it has none. They are not
// stored with a container, so a change applies at its next start.
func (e *Engine) withDNS(r *Record) *Record {
	next, host, defaults := *r, *r.Host, &e.config.Defaults
	if len(host.DNS) == 0 {
		host.DNS = defaults.DNS
	}
	if len(host.DNSSearch) == 0 {
		host.DNSSearch = defaults.DNSSearch
	}
	if len(host.DNSOptions) == 0 {
		host.DNSOptions = defaults.DNSOptions
	}
	next.Host = &host
	return &next
}

// resolvConf returns the content of a container's /etc/resolv.conf.
func (e *Engine) resolvConf(r *Record) []byte {
	r = e.withDNS(r)
	return machineResolver().of(r, named(r) || e.Networks.ServesOnHost(r.ID))
}

// usesEmbeddedDNS reports whether a running container was told to query the embedded server.
// The host's resolv.conf, which decided that, may have changed since.
func (e *Engine) usesEmbeddedDNS(id string) bool {
	text, _ := os.ReadFile(filepath.Join(e.dir(id), "resolv.conf"))
	return slices.Contains(parseResolver(string(text)).servers, netip.MustParseAddr(network.Resolver))
}

// prefersLocal reports whether the host's first server runs on the host. It may know names that
// the others do not, so containers must ask in order, which only the embedded server ensures.
func (c resolvConf) prefersLocal() bool {
	return c.local() || len(c.servers) > 0 && c.servers[0].IsLoopback() || c.beginsWithNode()
}
