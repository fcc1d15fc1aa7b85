package wireguard

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/nft"
	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// tableName is that of one nftables table for each family.
const tableName = "corebox-tunnel"

// A table remembers what it has written last.
type table struct {
	content string
	seal    ruleset.Seal
}

// write replaces the tables in one transaction, unless the kernel has them. A family without sealed peers has none.
func (t *table) write(device string, c tunnel.Config, outside []uint16) error {
	content := fmt.Sprint(c.Addresses, c.Closed(), floatingAddresses(c), c.Followers(), outside)
	if content == t.content && t.seal.Check() == nil {
		return nil
	}
	parts := []ruleset.Part{{Family: nftables.TableFamilyIPv4, Table: tableName}, {Family: nftables.TableFamilyIPv6, Table: tableName}}
	seal, err := ruleset.Commit(parts, func() error {
		conn, err := nft.Connect()
		if err != nil {
			return err
		}
		for _, part := range parts {
			w := writer{nft.NewWriter(conn, part.Family, tableName), device}
			if err := w.replace(c, outside); err != nil {
				return err
			}
		}
		return conn.Flush()
	})
	if err != nil {
		return fmt.Errorf("cannot write the tunnel's nftables rules: %w", err)
	}
	t.content, t.seal = content, seal
	return nil
}

// A writer makes the table of one family.
type writer struct {
	nft.Writer
	device string
}

func (w writer) replace(c tunnel.Config, outside []uint16) error {
	w.Delete()
	closed := slices.DeleteFunc(c.Closed(), func(a netip.Addr) bool { return a.Is6() != w.IsIPv6() })
	if len(closed) == 0 {
		return nil
	}
	w.Create()
	if err := w.addSets(c, outside); err != nil {
		return err
	}
	own := c.Source(closed[0])
	w.guard()
	w.translateSource(own)
	w.keepOutside(own)
	return nil
}

// The sets.
const (
	sealedSet    = "sealed"
	floatingSet  = "floating"
	followersSet = "followers"
	outsideSet   = "outside"
	fixedSet     = "fixed"
)

func (w writer) addSets(c tunnel.Config, outside []uint16) error {
	// The library's own counter for IDs is not safe for concurrent use.
	id := 5 * uint32(w.Table.Family)
	if err := w.addAddresses(id, sealedSet, c.Closed()); err != nil {
		return err
	}
	if err := w.addAddresses(id+1, floatingSet, floatingAddresses(c)); err != nil {
		return err
	}
	if err := w.addAddresses(id+2, followersSet, c.Followers()); err != nil {
		return err
	}
	if err := w.addPorts(id+3, outsideSet, outside); err != nil {
		return err
	}
	return w.addPorts(id+4, fixedSet, fixedPorts)
}

// floatingAddresses is the same for any holders, so a failover writes no table.
func floatingAddresses(c tunnel.Config) []netip.Addr {
	return lists.Map(c.Floating, func(f tunnel.Floating) netip.Addr { return f.Address })
}

// addAddresses leaves out those of the other family.
func (w writer) addAddresses(id uint32, name string, addresses []netip.Addr) error {
	set := &nftables.Set{Table: w.Table, ID: id, Name: name, KeyType: nft.AddressType(w.IsIPv6())}
	return w.AddSet(set, nft.Addresses(w.IsIPv6(), addresses))
}

func (w writer) addPorts(id uint32, name string, ports []uint16) error {
	return w.AddSet(&nftables.Set{Table: w.Table, ID: id, Name: name, KeyType: nftables.TypeInetService}, nft.Ports(ports...))
}

// guard is what fails closed. It needs neither the interface nor a route.
func (w writer) guard() {
	w.dropExcept("guard", nftables.ChainHookPostrouting,
		nft.HasMark(outsideMark, markMask),
		slices.Concat(nft.FromLocal(), nft.Protocol(unix.IPPROTO_TCP), nft.SourcePort().In(outsideSet)),
		slices.Concat(nft.FromLocal(), nft.Protocol(unix.IPPROTO_TCP), nft.DestinationPort().In(fixedSet)),
		// With br_netfilter, the frames of other hosts on a bridge come by here too. They have no input interface and a foreign source.
		slices.Concat(nft.Meta(expr.MetaKeyIIF).Is(0, 0, 0, 0), nft.Not(nft.FromLocal())),
	)
	// The node's own packets from an address that it has lost look like those frames, but only they pass the output hook.
	w.dropExcept("own-guard", nftables.ChainHookOutput, nft.FromLocal())
}

// dropExcept adds a chain that drops what would reach a sealed peer outside the tunnel.
func (w writer) dropExcept(name string, hook *nftables.ChainHook, exceptions ...nft.Match) {
	const vrrp, neighborSolicitation, neighborAdvertisement = 112, 135, 136
	c := w.Filter(name, hook, nftables.ChainPriorityFilter)
	accept := nft.Accept()
	w.Rule(c, nft.Not(nft.Destination(w.IsIPv6()).In(sealedSet)), accept)
	w.Rule(c, nft.LeavesThrough(w.device), accept)
	w.Rule(c, nft.LeavesThrough("lo"), accept) // after a renumbering, the node may have a peer's former address
	for _, exception := range exceptions {
		w.Rule(c, exception, accept)
	}
	// These are tied to a link, and carry no data of an application.
	w.Rule(c, nft.Protocol(vrrp), accept)
	if w.IsIPv6() {
		w.Rule(c, nft.Protocol(unix.IPPROTO_ICMPV6), nft.ICMPType().Is(neighborSolicitation), accept)
		w.Rule(c, nft.Protocol(unix.IPPROTO_ICMPV6), nft.ICMPType().Is(neighborAdvertisement), accept)
	}
	w.Rule(c, nft.Action{&expr.Counter{}}, nft.Drop())
}

// translateSource gives each connection the node's address, the only one that a peer accepts from it. It comes BEFORE the
// masquerading of boxd and kube-proxy, which would take the address of any interface.
func (w writer) translateSource(own netip.Addr) {
	c := w.Hook("source", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, new(*nftables.ChainPriorityNATSource-1))
	w.Rule(c, nft.LeavesThrough(w.device), nft.SNAT(own))
}

// keepOutside marks the packets that a routing rule cannot tell from those for the tunnel.
func (w writer) keepOutside(own netip.Addr) {
	opener, target := nft.Connection(expr.CtKeySRC), nft.Connection(expr.CtKeyDST) // of the original direction, also in a reply
	// A peer's connection to another address than the node's own has come outside the tunnel.
	// The peer would drop a reply from that address in the tunnel.
	isSuchAReply := slices.Concat(nft.IsReply(), opener.In(sealedSet), nft.Not(target.Is(own.AsSlice()...)))
	// The exception is a floating address, for a peer that follows those.
	isReplyToFollower := slices.Concat(nft.IsReply(), opener.In(followersSet), target.In(floatingSet))
	isRequestToOutsidePort := slices.Concat(
		nft.Destination(w.IsIPv6()).In(sealedSet),
		nft.Protocol(unix.IPPROTO_TCP), nft.DestinationPort().In(outsideSet), nft.Not(nft.DestinationPort().In(fixedSet)),
		nft.Not(nft.IsReply()),
	)
	output := w.Hook("own-marks", nftables.ChainTypeRoute, nftables.ChainHookOutput, nftables.ChainPriorityMangle)
	w.Rule(output, isRequestToOutsidePort, nft.SetMark(outsideMark, markMask))
	routed := w.Filter("routed-replies", nftables.ChainHookPrerouting, nftables.ChainPriorityMangle)
	for _, c := range []*nftables.Chain{output, routed} {
		w.Rule(c, isReplyToFollower, nft.Accept())
		w.Rule(c, isSuchAReply, nft.SetMark(outsideMark, markMask))
	}
}
