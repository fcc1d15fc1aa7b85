package engine

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/network"
)

// A resolvConf is what resolv.conf(5) says.
type resolvConf struct {
	servers         []netip.Addr
	search, options []string
}

var hostResolvConf = "/etc/resolv.conf" // tests have their own

func machineResolver() resolvConf {
	text, _ := os.ReadFile(hostResolvConf) // without one there are no servers
	return parseResolver(string(text))
}

func parseResolver(text string) (c resolvConf) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		switch words[0] {
		case "nameserver":
			if server, err := netip.ParseAddr(words[1]); err == nil {
				c.servers = append(c.servers, server)
			}
		case "search", "domain":
			c.search = words[1:]
		case "options":
			c.options = append(c.options, words[1:]...)
		}
	}
	return c
}

// remote returns the servers that are the same from another network namespace.
func (c resolvConf) remote() []netip.Addr {
	return slices.DeleteFunc(slices.Clone(c.servers), netip.Addr.IsLoopback)
}

// local says that all servers are on the loopback device, as systemd-resolved is.
func (c resolvConf) local() bool { return len(c.servers) > 0 && len(c.remote()) == 0 }

// of returns a container's resolv.conf: the machine's, but for what was asked for. embedded says
// that the engine is its name server.
func (c resolvConf) of(r *Record, embedded bool) []byte {
	switch {
	case embedded:
		c.servers = []netip.Addr{netip.MustParseAddr(network.Resolver)}
	case len(r.Host.DNS) > 0:
		c.servers = r.Host.DNS
	case !r.Host.NetworkMode.IsHost():
		c.servers = c.remote()
	}
	if len(r.Host.DNSSearch) > 0 {
		c.search = r.Host.DNSSearch
	}
	if len(r.Host.DNSOptions) > 0 {
		c.options = r.Host.DNSOptions
	}
	var out bytes.Buffer
	for _, server := range c.servers {
		fmt.Fprintln(&out, "nameserver", server)
	}
	if search := strings.Join(c.search, " "); search != "" && search != "." {
		fmt.Fprintln(&out, "search", search)
	}
	options := strings.Join(c.options, " ")
	hasNeighbours := embedded && !r.Host.NetworkMode.IsHost()
	if hasNeighbours && !strings.Contains(options, "ndots:") { // a container's name is asked for as it is, first
		options = strings.TrimSpace(options + " ndots:0")
	}
	if options != "" {
		fmt.Fprintln(&out, "options", options)
	}
	return out.Bytes()
}

// serveNames makes the engine the name server of a container that runs.
func (e *Engine) serveNames(r *Record) error {
	if err := e.Networks.Serve(r.ID, e.namespacePath(r.ID), e.withDNS(r).Host.DNS); err != nil {
		return err
	}
	return e.writeResolver(r)
}

// beginsWithNode reports whether the first server is noded, which knows names that the others deny.
func (c resolvConf) beginsWithNode() bool {
	return len(c.servers) > 0 && c.servers[0].String() == network.NodeResolver
}

// canServeOnHost reports whether the engine may stand between a container on the host's network and the host's servers.
func (c resolvConf) canServeOnHost(r *Record) bool {
	usesHostServers := r.Host.NetworkMode.IsHost() && len(r.Host.DNS) == 0
	wouldAskItself := slices.Contains(c.servers, netip.MustParseAddr(network.Resolver))
	return usesHostServers && !wouldAskItself && !isConfined(r)
}

// serveOnHost is no reason to fail a start: the container then asks the host's servers itself.
func (e *Engine) serveOnHost(r *Record) {
	if err := e.Networks.ServeOnHost(r.ID); err != nil {
		e.config.Log.WithError(err).WithField("container", r.ID).Warn("cannot serve DNS on the host's network")
	}
}

// writeResolver writes a container's resolv.conf in place, for it is mounted.
func (e *Engine) writeResolver(r *Record) error {
	return os.WriteFile(filepath.Join(e.dir(r.ID), "resolv.conf"), e.resolvConf(r), 0o644)
}
