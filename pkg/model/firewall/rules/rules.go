// Package rules reads the host firewall's files. It does not touch the kernel, so
// `nodectl config check` uses it on any host; package firewall loads what it returns.
//
// Every rule allows something. So their order has no meaning, and the files of a node and of
// its groups add up. See docs/node/firewall.md.
package rules

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/labels"
)

// A Rule allows new connections to the node and to its published ports.
type Rule struct {
	Origin Origin `json:"origin"`

	// Cluster stands for the ports of the node's role in its cluster, in place of Protocols and Ports.
	Cluster   bool        `json:"cluster,omitempty"`
	Protocols []Protocol  `json:"protocols,omitempty"` // none means all
	Ports     []PortRange `json:"ports,omitempty"`     // none means all

	// Deployed stands for the ports of the node's Compose groups. Such a rule matches nothing itself:
	// package firewall derives others from it, which name their Group and may be for one address of the node.
	Deployed bool       `json:"deployed,omitempty"`
	Group    string     `json:"group,omitempty"`
	To       netip.Addr `json:"to,omitzero"`

	// A packet must come from ONE of these. If none is set, it may come from anywhere.
	Networks   []netip.Prefix   `json:"networks,omitempty"`
	Nodes      *labels.Selector `json:"nodes,omitempty"` // an empty selector matches all members
	Containers bool             `json:"containers,omitempty"`

	// Interface is where the packet must arrive. A final * matches the rest of a name.
	Interface string `json:"interface,omitempty"`
}

// An Origin is the place of a rule or a problem. It is the zero value for a built-in rule.
type Origin struct {
	File string `json:"file,omitempty"`
	Line int    `json:"line,omitempty"`
}

func (o Origin) String() string {
	if o.Line == 0 {
		return o.File
	}
	return fmt.Sprintf("%s:%d", o.File, o.Line)
}

// A Problem is a line or a file that cannot be used.
type Problem struct {
	Origin  Origin
	Message string
}

func (p Problem) Error() string { return fmt.Sprintf("%v: %s", p.Origin, p.Message) }

// A PortRange includes both of its ends.
type PortRange struct {
	First uint16 `json:"first"`
	Last  uint16 `json:"last"`
}

func (r PortRange) String() string {
	if r.First == r.Last {
		return strconv.Itoa(int(r.First))
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

// A Protocol is an IP protocol number.
type Protocol uint8

// TCP is the protocol of SSH and of the cluster's ports.
const TCP Protocol = 6

// The other protocols that have ports.
const (
	udp  Protocol = 17
	sctp Protocol = 132
)

type protocolName struct {
	name   string
	number Protocol
}

// protocolNames are those of IANA's registry that servers, VPNs and overlay networks use.
func protocolNames() []protocolName {
	return []protocolName{
		{"tcp", TCP}, {"udp", udp}, {"sctp", sctp},
		{"icmp", 1}, {"icmpv6", 58},
		{"esp", 50}, {"ah", 51}, {"gre", 47},
		{"ipip", 4}, {"6in4", 41}, {"ospf", 89}, {"vrrp", 112},
	}
}

func (p Protocol) String() string {
	for _, known := range protocolNames() {
		if known.number == p {
			return known.name
		}
	}
	return strconv.Itoa(int(p))
}

func (p Protocol) hasPorts() bool {
	return p == TCP || p == udp || p == sctp
}

// FromAnywhere reports whether the rule names no source.
func (r Rule) FromAnywhere() bool { return len(r.Networks) == 0 && r.Nodes == nil && !r.Containers }

// String returns the rule as a line of a file.
func (r Rule) String() string {
	words := []string{"allow", cmp.Or(commaList(r.Protocols), "all")}
	if r.Cluster {
		words = []string{"allow", "cluster"}
	}
	if r.Deployed {
		words = []string{"allow", "deployed"}
	}
	if len(r.Ports) > 0 {
		words = append(words, commaList(r.Ports))
	}
	if r.To.IsValid() {
		words = append(words, "to", r.To.String())
	}
	if !r.FromAnywhere() {
		words = append(words, "from")
	}
	for _, network := range r.Networks {
		words = append(words, networkString(network))
	}
	if r.Nodes != nil {
		words = append(words, cmp.Or(r.Nodes.String(), "nodes"))
	}
	if r.Containers {
		words = append(words, "containers")
	}
	if r.Interface != "" {
		words = append(words, "on", r.Interface)
	}
	return strings.Join(words, " ")
}

func networkString(network netip.Prefix) string {
	if network.IsSingleIP() {
		return network.Addr().String()
	}
	return network.String()
}

func commaList[T fmt.Stringer](items []T) string {
	return strings.Join(lists.Map(items, T.String), ",")
}

// CoversTCP reports whether the rule is about a TCP port, whatever its sources.
func (r Rule) CoversTCP(port uint16) bool {
	anyProtocol := len(r.Protocols) == 0 && !r.Cluster && !r.Deployed
	if !anyProtocol && !slices.Contains(r.Protocols, TCP) {
		return false
	}
	return len(r.Ports) == 0 || slices.ContainsFunc(r.Ports, func(p PortRange) bool { return p.First <= port && port <= p.Last })
}

// IsOn reports whether the rule is about what arrives on an interface.
func (r Rule) IsOn(name string) bool {
	prefix, isPattern := strings.CutSuffix(r.Interface, "*")
	return r.Interface == "" || r.Interface == name || isPattern && strings.HasPrefix(name, prefix)
}
