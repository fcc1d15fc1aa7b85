package lockout

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

const defaultPort = 22

// A History lists where sshd has listened, the oldest first.
type History []Move

// A Move is sshd's arrival at a set of ports.
type Move struct {
	Ports []uint16 `json:"ports"`
	// Reached has the rules that admitted to its earlier ports at that time. No other source follows it.
	// A first move has some only on a new node, where port 22 counts as the earlier one.
	Reached []rules.Rule `json:"reached,omitempty"`
}

// Moved returns the history after sshd has moved to some endpoints, under the node's firewall.
func (n Node) Moved(endpoints []sshconfig.Endpoint) History {
	h := n.Ports
	var ports []uint16
	for _, e := range endpoints {
		if s := parseEndpoint(e); !s.address.IsLoopback() {
			ports = append(ports, s.port)
		}
	}
	slices.Sort(ports)
	ports = slices.Compact(ports)
	if len(ports) == 0 || slices.Equal(ports, h.Last()) {
		return h
	}
	if len(h) == 0 {
		return History{{Ports: ports, Reached: n.reachedAtFirst(ports)}}
	}
	return append(slices.Clone(h), Move{Ports: ports, Reached: n.reached(h.Last())})
}

// reachedAtFirst returns the rules for port 22 of a new node whose sshd starts elsewhere. One for everybody
// may be a Git server's, so it counts only if no rule lets another host reach sshd.
func (n Node) reachedAtFirst(ports []uint16) []rules.Rule {
	if !n.IsNew || n.isOpen() || slices.Contains(ports, defaultPort) {
		return nil
	}
	hasWayIn := slices.ContainsFunc(n.rulesAfter(nil), func(r rules.Rule) bool {
		return slices.ContainsFunc(ports, r.CoversTCP) && r.Interface != "lo" && Node{}.obstacle(r, listener{families: ipv4 | ipv6}) == ""
	})
	return slices.DeleteFunc(n.reached([]uint16{defaultPort}), func(r rules.Rule) bool {
		return hasWayIn && r.FromAnywhere() && r.Interface == ""
	})
}

// reached leaves out the rules for all ports. They need not follow, and their sources must go with them.
func (n Node) reached(ports []uint16) []rules.Rule {
	if n.isOpen() {
		return []rules.Rule{{}}
	}
	return slices.DeleteFunc(n.rulesAfter(n.Ports), func(r rules.Rule) bool {
		return len(r.Ports) == 0 || !slices.ContainsFunc(ports, r.CoversTCP)
	})
}

// Last returns the present ports.
func (h History) Last() []uint16 {
	if len(h) == 0 {
		return nil
	}
	return h[len(h)-1].Ports
}

// followOrigin stands in the place of a file in the rules that Follow returns.
const followOrigin = "sshd"

// IsFollowed reports whether Follow has made a rule.
func IsFollowed(r rules.Rule) bool { return r.Origin.File == followOrigin }

// isDerived finds the loaded rules that stand in no file. A port of an application says nothing about SSH.
func isDerived(r rules.Rule) bool { return IsFollowed(r) || r.Group != "" }

// Follow returns the rules that open sshd's present ports to the sources that reached it before it moved
// there, as far as a rule for the old port still admits them.
// A port that a rule names gets none: the owner has chosen its sources. A port that sshd has
// always had gets those of port 22 on a new node, or if there is no rule for SSH at all.
func Follow(list []rules.Rule, h History) (added []rules.Rule) {
	list = slices.DeleteFunc(slices.Clone(list), isDerived)
	for _, port := range h.Last() {
		for _, r := range inherited(list, h, port) {
			r.Origin, r.Protocols, r.Ports = rules.Origin{File: followOrigin}, []rules.Protocol{rules.TCP}, []rules.PortRange{{First: port, Last: port}}
			if !slices.ContainsFunc(added, func(other rules.Rule) bool { return other.String() == r.String() }) {
				added = append(added, r)
			}
		}
	}
	return added
}

// inherited returns the rules for earlier ports that also count for one of the present ports.
func inherited(list []rules.Rule, h History, port uint16) (found []rules.Rule) {
	if len(h[0].Reached) > 0 {
		h = slices.Concat(History{{Ports: []uint16{defaultPort}}}, h)
	}
	covering := func(ports ...uint16) []rules.Rule {
		return slices.DeleteFunc(slices.Clone(list), func(r rules.Rule) bool { return !slices.ContainsFunc(ports, r.CoversTCP) })
	}
	if !slices.ContainsFunc(h, func(m Move) bool { return len(covering(m.Ports...)) > 0 }) {
		return covering(defaultPort)
	}
	earlier := h
	for slices.Contains(earlier.Last(), port) {
		earlier = earlier[:len(earlier)-1]
	}
	arrival := h[len(earlier)]
	for ports := []uint16{port}; len(earlier) > 0 && !namesAny(list, ports); earlier = earlier[:len(earlier)-1] {
		ports = earlier.Last()
		found = append(found, covering(ports...)...)
	}
	return arrival.limit(slices.DeleteFunc(found, func(r rules.Rule) bool { return r.CoversTCP(port) }))
}

// limit cuts rules down to the sources that reached sshd at the move.
func (m Move) limit(list []rules.Rule) (left []rules.Rule) {
	for _, r := range list {
		for _, reached := range m.Reached {
			if common, ok := narrow(r, reached); ok {
				left = append(left, common)
			}
		}
	}
	return left
}

// namesAny counts neither a range, which may include a port by chance, nor a built-in rule.
func namesAny(list []rules.Rule, ports []uint16) bool {
	return slices.ContainsFunc(list, func(r rules.Rule) bool {
		return r.Origin != (rules.Origin{}) && slices.ContainsFunc(ports, func(port uint16) bool {
			return r.CoversTCP(port) && slices.Contains(r.Ports, rules.PortRange{First: port, Last: port})
		})
	})
}
