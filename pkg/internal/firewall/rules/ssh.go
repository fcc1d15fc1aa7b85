package rules

import (
	"io/fs"
	"net"
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/internal/login/sshconfig"
)

// SSHPorts returns the ports on which sshd listens, by its configuration below root.
func SSHPorts(root fs.FS) []uint16 {
	const defaultPort = 22
	config, _ := sshconfig.Load(sshconfig.Source{Root: root}) // sshd reports its own problems
	var ports []uint16
	for _, endpoint := range config.Global().Endpoints() {
		_, text, _ := net.SplitHostPort(endpoint.Address) // an error leaves no number
		if port := portNumber(text); port != 0 && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	if len(ports) == 0 {
		return []uint16{defaultPort}
	}
	return ports
}

// An Audience is who can open a connection from another host.
type Audience int

// The audiences, from the smallest.
const (
	Nobody    Audience = iota
	OnlyNodes          // members of the cluster, if there are any that match
	Networks           // some addresses, or all
)

// Audience returns the widest audience that one of the TCP ports has.
func (c Config) Audience(ports []uint16) Audience {
	if len(c.Files) == 0 {
		return Networks
	}
	widest := Nobody
	for _, r := range c.Rules {
		if r.Interface == "lo" || !slices.ContainsFunc(ports, r.coversTCP) {
			continue
		}
		if r.FromAnywhere() || slices.ContainsFunc(r.Networks, isRemote) {
			return Networks
		}
		if r.Nodes != nil {
			widest = OnlyNodes
		}
	}
	return widest
}

func isRemote(network netip.Prefix) bool { return !network.Addr().IsLoopback() }
