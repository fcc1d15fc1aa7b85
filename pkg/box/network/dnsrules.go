package network

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/nft"
)

// Inside a container, port 53 of Resolver leads to its DNS server twice. The rules in our own table
// outlast an `iptables -F`. Those in the table of iptables are dockerd's, to the letter, because the
// entrypoints of kind and k3d edit them to move the server to another address.
const (
	natTable       = "nat"
	dnsOutput      = "DOCKER_OUTPUT"
	dnsPostrouting = "DOCKER_POSTROUTING"
)

// dnsPorts are those on which a container's DNS server listens; 0 for any.
type dnsPorts struct{ udp, tcp uint16 }

// earlierDNSPorts returns the ports that the rules in the table of iptables lead to. A new server
// takes them again, so that the container's edits stay valid.
func earlierDNSPorts(conn *nftables.Conn) (ports dnsPorts) {
	table := &nftables.Table{Name: natTable, Family: nftables.TableFamilyIPv4}
	rules, _ := conn.GetRules(table, &nftables.Chain{Name: dnsOutput}) // a new container has none
	for _, rule := range rules {
		port := &ports.udp
		for _, e := range rule.Exprs {
			switch e := e.(type) {
			case *expr.Cmp:
				if len(e.Data) == 1 && e.Data[0] == unix.IPPROTO_TCP {
					port = &ports.tcp
				}
			case *expr.Target:
				if to, ok := e.Info.(*xt.NatRange2); ok {
					*port = to.MinPort
				}
			}
		}
	}
	return ports
}

// redirectDNS leads port 53 to the ports of the server, which were earlier before.
func redirectDNS(conn *nftables.Conn, ports, earlier dnsPorts) error {
	resolver := netip.MustParseAddr(Resolver)
	known := netip.AddrPortFrom(resolver, 53)
	own := &wall{ports: []forward{{true, known, netip.AddrPortFrom(resolver, ports.udp)}, {false, known, netip.AddrPortFrom(resolver, ports.tcp)}}}
	if ports != earlier {
		newRuler(conn, nftables.TableFamilyIPv4).incoming(own)
		iptablesDNS(conn, ports, earlier == dnsPorts{})
		if conn.Flush() == nil {
			return nil
		}
	}
	// Without nft_compat in the kernel, the container has no use for the others.
	newRuler(conn, nftables.TableFamilyIPv4).incoming(own)
	return conn.Flush()
}

// iptablesDNS adds dockerd's rules to the transaction, and the jumps to them if they are new.
func iptablesDNS(conn *nftables.Conn, ports dnsPorts, isNew bool) {
	r := nft.NewWriter(conn, nftables.TableFamilyIPv4, natTable)
	r.Create()
	resolver := netip.MustParseAddr(Resolver)
	toResolver, fromResolver := nft.Destination(false).Is(resolver.AsSlice()...), nft.Source(false).Is(resolver.AsSlice()...)
	output, postrouting := r.Chain(dnsOutput), r.Chain(dnsPostrouting)
	conn.FlushChain(output)
	conn.FlushChain(postrouting)
	if isNew {
		r.Rule(r.Hook("OUTPUT", nftables.ChainTypeNAT, nftables.ChainHookOutput, nftables.ChainPriorityNATDest), toResolver, nft.Jump(dnsOutput))
		r.Rule(r.Hook("POSTROUTING", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource), toResolver, nft.Jump(dnsPostrouting))
	}
	const mapAddress, mapPort = uint(xt.NatRangeMapIPs), uint(xt.NatRangeProtoSpecified)
	anyPort := [2]uint16{0, 65535}
	for _, p := range []struct {
		protocol byte
		port     uint16
	}{{unix.IPPROTO_TCP, ports.tcp}, {unix.IPPROTO_UDP, ports.udp}} {
		dnat := xt.NatRange{Flags: mapAddress | mapPort, MinIP: resolver.AsSlice(), MaxIP: resolver.AsSlice(), MinPort: p.port, MaxPort: p.port}
		r.Rule(output, toResolver, xtPorts(p.protocol, anyPort, [2]uint16{53, 53}),
			nft.Action{&expr.Target{Name: "DNAT", Rev: 2, Info: &xt.NatRange2{NatRange: dnat}}})
		none := netip.IPv4Unspecified().AsSlice()
		snat := xt.NatIPv4Range{Flags: mapPort, MinIP: none, MaxIP: none, MinPort: 53, MaxPort: 53}
		r.Rule(postrouting, fromResolver, xtPorts(p.protocol, [2]uint16{p.port, p.port}, anyPort),
			nft.Action{&expr.Target{Name: "SNAT", Info: &xt.NatIPv4MultiRangeCompat{snat}}})
	}
}

// xtPorts is "-p PROTOCOL --sport FROM --dport TO", in the form that every iptables-nft can read.
func xtPorts(protocol byte, from, to [2]uint16) nft.Match {
	match := &expr.Match{Name: "udp", Info: &xt.Udp{SrcPorts: from, DstPorts: to}}
	if protocol == unix.IPPROTO_TCP {
		match = &expr.Match{Name: "tcp", Info: &xt.Tcp{SrcPorts: from, DstPorts: to}}
	}
	return append(nft.Protocol(protocol), match)
}
