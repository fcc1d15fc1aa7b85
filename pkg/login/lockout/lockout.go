// Package lockout decides whether a change of the firewall or of sshd's addresses cuts a
// node off from its owner. It is pure: package survey collects the facts of a running node. The
// firewall, sshd and the config planner all ask it. Whether an account
// can log in once it is connected is for package sshconfig. See docs/adr/0186-no-lockout.md.
package lockout

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

// AllowFile is how an owner asks for a node that nobody can log in to.
const AllowFile = "/etc/corebox/allow-lockout"

// A Node is all that decides who can connect to sshd. What is not known counts as open.
type Node struct {
	SSHDIsOff     bool // its unit is disabled or masked
	AllowsLockout bool // AllowFile exists
	IsNew         bool // this is its first boot, and not one after an upgrade

	SSHD     []sshconfig.Endpoint
	Ports    History // where sshd has listened before
	Firewall rules.Config
	Network  *hostnet.Network // nil if it is not known
}

// A Login is an SSH connection from another host, over which somebody has logged in.
type Login struct {
	From      netip.Addr `json:"from"`
	To        netip.Addr `json:"to"`
	Interface string     `json:"interface,omitempty"` // empty if it is not known
}

// Check returns why the step from one state of a node to the next locks the owner out, or nil.
// Some other host must still reach sshd. So must ONE of the logins, if any of them does before.
// A node that is closed already takes any rules, but sshd does not move to where it is closed too.
func Check(before, after Node, logins []Login) error {
	if after.SSHDIsOff || after.AllowsLockout {
		return nil
	}
	if closed := after.findWayIn(); closed != nil {
		if before.findWayIn() != nil && slices.Equal(before.SSHD, after.SSHD) {
			return nil
		}
		return closed
	}
	logins = slices.DeleteFunc(slices.Clone(logins), func(l Login) bool { return !before.Admits(l) })
	if len(logins) == 0 || slices.ContainsFunc(logins, after.Admits) {
		return nil
	}
	l := logins[0]
	at := slices.IndexFunc(after.listeners(), func(s listener) bool { return s.serves(l.To) })
	if at < 0 {
		return fmt.Errorf("sshd would not listen on %v, where %v has logged in; keep that address, or make the change in a session to the new one", l.To, l.From)
	}
	return fmt.Errorf("the firewall would close SSH to %v, which has logged in; add 'allow tcp %d from %[1]v', or make the change from an address that stays allowed", l.From, after.listeners()[at].port)
}

// Admits reports whether the client of a login could connect again, at whichever port.
func (n Node) Admits(l Login) bool {
	return slices.ContainsFunc(n.listeners(), func(s listener) bool {
		return s.serves(l.To) && slices.ContainsFunc(n.rulesFor(s.port), func(r rules.Rule) bool { return n.matches(r, l) })
	})
}

func (n Node) matches(r rules.Rule, l Login) bool {
	if l.Interface != "" && !r.IsOn(l.Interface) {
		return false
	}
	isNode := n.Network == nil || slices.Contains(n.Network.Nodes, l.From)
	inNetworks := slices.ContainsFunc(r.Networks, func(p netip.Prefix) bool { return p.Contains(l.From) })
	return r.FromAnywhere() || inNetworks || r.Nodes != nil && isNode
}

// rulesFor returns the rules that let another host reach a port of sshd.
func (n Node) rulesFor(port uint16) []rules.Rule {
	if n.isOpen() {
		return []rules.Rule{{}}
	}
	all := n.rulesAfter(n.Moved(n.SSHD))
	return slices.DeleteFunc(all, func(r rules.Rule) bool { return !r.CoversTCP(port) || r.Interface == "lo" })
}

// isOpen reports whether the firewall is off, or has invalid files, which leave SSH open.
func (n Node) isOpen() bool { return len(n.Firewall.Files) == 0 || len(n.Firewall.Problems) > 0 }

// rulesAfter returns the node's own rules, and those that follow sshd through a history.
func (n Node) rulesAfter(h History) []rules.Rule {
	own := slices.DeleteFunc(slices.Clone(n.Firewall.Rules), isDerived)
	return append(own, Follow(own, h)...)
}

// findWayIn returns why no other host can reach sshd, or nil.
func (n Node) findWayIn() error {
	listeners := slices.DeleteFunc(n.listeners(), func(s listener) bool { return s.address.IsLoopback() })
	if len(listeners) == 0 {
		return errors.New("sshd could not be reached: ListenAddress has only loopback addresses")
	}
	listeners = slices.DeleteFunc(listeners, func(s listener) bool { return !reaches(n.Network, s) })
	if len(listeners) == 0 {
		return errors.New("sshd could not be reached: no ListenAddress is an address of this host")
	}
	cause := ""
	for _, s := range listeners {
		for _, r := range n.rulesFor(s.port) {
			obstacle := n.obstacle(r, s)
			if obstacle == "" {
				return nil
			}
			cause = fmt.Sprintf(", because '%v' %s", r, obstacle)
		}
	}
	return fmt.Errorf("the firewall would close SSH%s; add a rule such as 'allow tcp %d'", cause, listeners[0].port)
}

// obstacle says why a rule for a listener's port admits no other host, or returns "".
func (n Node) obstacle(r rules.Rule, s listener) string {
	arrivals := arrivingFamilies(n.Network, r)
	if arrivals == 0 {
		return "names no interface that has an address"
	}
	var sources families
	if r.FromAnywhere() || r.Nodes != nil && (n.Network == nil || hasOtherNodes(n.Network)) {
		sources = ipv4 | ipv6
	}
	for _, network := range r.Networks {
		isOwn := n.Network != nil && network.IsSingleIP() && n.Network.IsOwn(network.Addr())
		if !isOwn && !network.Addr().IsLoopback() {
			sources |= familyOf(network.Addr())
		}
	}
	switch {
	case sources == 0:
		return "admits no other host"
	case sources&arrivals&s.families == 0:
		return "has no source of an address family that reaches sshd"
	}
	return ""
}
