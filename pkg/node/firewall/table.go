package firewall

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/nft"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/resolv"
)

// The table and its chains. No other table is read or changed.
const (
	tableName       = "corebox-firewall"
	preroutingChain = "prerouting"
	inputChain      = "input"
	rulesChain      = "rules"
)

// beforeDNAT is a priority after connection tracking (-200), and before the translation of
// published ports (-100). A packet still has the port that its sender chose.
const beforeDNAT = -110

// A batch is one transaction: the kernel applies all of it or nothing.
type batch struct {
	nft.Writer
	sets uint32 // the last ID
	err  error  // the first
}

func newBatch() (*batch, error) {
	conn, err := nft.Connect()
	if err != nil {
		return nil, err
	}
	return &batch{Writer: nft.NewWriter(conn, nftables.TableFamilyINet, tableName)}, nil
}

func (b *batch) check(err error) {
	if b.err == nil {
		b.err = err
	}
}

// commit returns only the kernel's first error, which the others follow from.
func (b *batch) commit() error {
	if b.err != nil {
		return b.err
	}
	err := b.Conn.Flush()
	if first, ok := errors.AsType[*netlink.OpError](err); ok {
		return first
	}
	return err
}

func deleteTable() error {
	b, err := newBatch()
	if err != nil {
		return err
	}
	b.Delete()
	return b.commit()
}

// writeTable replaces the table. No packet sees a part of the change.
func writeTable(list []rules.Rule, m membership) error {
	b, err := newBatch()
	if err != nil {
		return err
	}
	b.Reset()
	for _, s := range clusterSets(list, m) {
		b.addSet(s)
	}
	chain := b.Chain(rulesChain)
	b.allowEssentials(chain)
	for i, rule := range list {
		b.allow(chain, i, rule)
		if rule.Cluster && rule.Origin.String() == "" {
			b.allowTunnel(chain, ruleComment(i))
		}
	}
	b.rule(chain, droppedComment, expr.VerdictDrop)

	// Each new connection passes exactly one of these. The first has the test by which boxd translates published
	// ports, and the second gets broadcasts and multicasts.
	b.hook(preroutingChain, nftables.ChainHookPrerouting, beforeDNAT, nft.ToLocal())
	b.hook(inputChain, nftables.ChainHookInput, *nftables.ChainPriorityFilter, nft.Not(nft.ToLocal()))
	return b.commit()
}

// hook sends the new connections that match to the rules.
func (b *batch) hook(name string, hook *nftables.ChainHook, priority nftables.ChainPriority, which nft.Match) {
	chain := b.Filter(name, hook, &priority)
	b.Rule(chain, nft.Established(), nft.Accept())
	b.Rule(chain, nft.ArrivesThrough("lo"), nft.Accept())
	b.Rule(chain, which, nft.Goto(rulesChain))
}

// rule adds one with a counter. Status adds up the counters that have the same comment.
func (b *batch) rule(chain *nftables.Chain, comment string, verdict expr.VerdictKind, matches ...nft.Match) {
	b.Conn.AddRule(&nftables.Rule{
		Table: b.Table, Chain: chain,
		Exprs:    append(slices.Concat(matches...), &expr.Counter{}, &expr.Verdict{Kind: verdict}),
		UserData: userdata.AppendString(nil, userdata.TypeComment, comment),
	})
}

const droppedComment = "drop everything else"

// ruleComment names the rule with an index in the loaded list. Its text may be too long for a comment.
func ruleComment(index int) string { return fmt.Sprintf("rule%d", index+1) }

// allowEssentials adds what a host needs to stay on its network.
func (b *batch) allowEssentials(chain *nftables.Chain) {
	const dnsPort, dhcpServer, dhcpClient, dhcpv6Client = 53, 67, 68, 546
	const (
		icmp = "allow ping, ICMP errors, neighbor discovery, IGMP and MLD"
		dhcp = "allow DHCP responses"
		dns  = "allow the node's DNS for containers"
	)
	// Unreachable (which path MTU discovery needs), echo request, time exceeded, parameter problem.
	v4 := b.addSet(byteSet("icmp_types", nftables.TypeICMPType, 3, 8, 11, 12))
	// The errors, echo request, MLD, and the solicitations and advertisements: RFC 4890, section 4.4.1.
	v6 := b.addSet(byteSet("icmpv6_types", nftables.TypeICMP6Type, 1, 2, 3, 4, 128, 130, 131, 132, 133, 134, 135, 136, 143))
	b.rule(chain, icmp, expr.VerdictAccept, ipv4.is(), nft.Protocol(unix.IPPROTO_ICMP), nft.ICMPType().In(v4))
	b.rule(chain, icmp, expr.VerdictAccept, ipv6.is(), nft.Protocol(unix.IPPROTO_ICMPV6), nft.ICMPType().In(v6))
	b.rule(chain, icmp, expr.VerdictAccept, ipv4.is(), nft.Protocol(unix.IPPROTO_IGMP))

	// The request went to a broadcast or multicast address, so connection tracking knows no response.
	udp := nft.Protocol(unix.IPPROTO_UDP)
	b.rule(chain, dhcp, expr.VerdictAccept, ipv4.is(), udp, nft.FromPort(dhcpServer), nft.ToPort(dhcpClient))
	b.rule(chain, dhcp, expr.VerdictAccept, ipv6.is(), nft.ToNetwork(netip.MustParsePrefix("fe80::/64")), udp, nft.ToPort(dhcpv6Client))

	// Pods arrive on interfaces of any name. The address is not routed, and noded checks its clients.
	resolver := nft.ToNetwork(netip.PrefixFrom(netip.MustParseAddr(resolv.Local), 32))
	b.rule(chain, dns, expr.VerdictAccept, ipv4.is(), resolver, udp, nft.ToPort(dnsPort))
	b.rule(chain, dns, expr.VerdictAccept, ipv4.is(), resolver, nft.Protocol(unix.IPPROTO_TCP), nft.ToPort(dnsPort))
}

// allow adds a rule of the kernel for each protocol and kind of source of a rule.
func (b *batch) allow(chain *nftables.Chain, index int, r rules.Rule) {
	if r.Deployed {
		return
	}
	name := ruleComment(index)
	if isDefaultForCluster(r) {
		b.allowClusterByDefault(chain, name)
		return
	}
	var destination nft.Match
	for _, f := range []family{ipv4, ipv6} {
		if r.To.IsValid() && f.has(r.To) {
			destination = slices.Concat(f.is(), nft.ToNetwork(netip.PrefixFrom(r.To, r.To.BitLen())))
		}
	}
	services := b.services(name, r)
	for _, source := range b.sources(name, r) {
		for _, service := range services {
			for _, arrival := range arrivals(name, r) {
				b.rule(chain, name, expr.VerdictAccept, arrival, destination, source, service)
			}
		}
	}
}

// services returns alternatives. An empty match matches every packet.
func (b *batch) services(name string, r rules.Rule) []nft.Match {
	if r.Cluster {
		return []nft.Match{slices.Concat(nft.Protocol(unix.IPPROTO_TCP), nft.DestinationPort().In(clusterPortsSet))}
	}
	if len(r.Protocols) == 0 {
		return []nft.Match{{}}
	}
	var ports nft.Match
	switch {
	case len(r.Ports) == 1 && r.Ports[0].First == r.Ports[0].Last:
		ports = nft.ToPort(r.Ports[0].First)
	case len(r.Ports) > 0:
		ports = nft.DestinationPort().In(b.addSet(portRangeSet(name+"_ports", r.Ports)))
	}
	return lists.Map(r.Protocols, func(p rules.Protocol) nft.Match { return slices.Concat(nft.Protocol(byte(p)), ports) })
}

// sources returns alternatives, as services does.
func (b *batch) sources(name string, r rules.Rule) []nft.Match {
	if r.FromAnywhere() {
		return []nft.Match{{}}
	}
	var all []nft.Match
	for _, f := range []family{ipv4, ipv6} {
		if networks := networkSet(name, f, r.Networks); len(networks.elements) > 0 {
			all = append(all, slices.Concat(f.is(), f.fromSet(b.addSet(networks))))
		}
		if r.Nodes != nil {
			all = append(all, slices.Concat(f.is(), f.fromSet(nodeSetName(f, *r.Nodes))))
		}
	}
	if r.Containers {
		all = append(all, nft.Meta(expr.MetaKeyIIFGROUP).Is(nft.Word(hostnet.ContainerGroup)...))
	}
	return all
}
