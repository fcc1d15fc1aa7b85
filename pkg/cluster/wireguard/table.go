package wireguard

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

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
		conn, err := nftables.New()
		if err != nil {
			return err
		}
		for _, part := range parts {
			w := writer{conn: conn, table: &nftables.Table{Name: tableName, Family: part.Family}, device: device}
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
	conn   *nftables.Conn
	table  *nftables.Table
	device string
}

func (w writer) isIPv6() bool { return w.table.Family == nftables.TableFamilyIPv6 }

func (w writer) replace(c tunnel.Config, outside []uint16) error {
	w.conn.AddTable(w.table) // or there might be none to delete
	w.conn.DelTable(w.table)
	closed := slices.DeleteFunc(c.Closed(), func(a netip.Addr) bool { return a.Is6() != w.isIPv6() })
	if len(closed) == 0 {
		return nil
	}
	w.conn.AddTable(w.table)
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
	id := 5 * uint32(w.table.Family)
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
func floatingAddresses(c tunnel.Config) (all []netip.Addr) {
	for _, f := range c.Floating {
		all = append(all, f.Address)
	}
	return all
}

// addAddresses leaves out those of the other family.
func (w writer) addAddresses(id uint32, name string, addresses []netip.Addr) error {
	const elementsPerMessage = 1000 // a list's length has 16 bits
	set := &nftables.Set{Table: w.table, ID: id, Name: name, KeyType: nftables.TypeIPAddr}
	if w.isIPv6() {
		set.KeyType = nftables.TypeIP6Addr
	}
	var elements []nftables.SetElement
	for _, address := range addresses {
		if address.Is6() == w.isIPv6() {
			elements = append(elements, nftables.SetElement{Key: address.AsSlice()})
		}
	}
	if err := w.conn.AddSet(set, nil); err != nil {
		return err
	}
	for part := range slices.Chunk(elements, elementsPerMessage) {
		if err := w.conn.SetAddElements(set, part); err != nil {
			return err
		}
	}
	return nil
}

func (w writer) addPorts(id uint32, name string, ports []uint16) error {
	var elements []nftables.SetElement
	for _, port := range ports {
		elements = append(elements, nftables.SetElement{Key: binaryutil.BigEndian.PutUint16(port)})
	}
	return w.conn.AddSet(&nftables.Set{Table: w.table, ID: id, Name: name, KeyType: nftables.TypeInetService}, elements)
}

// guard is what fails closed. It needs neither the interface nor a route.
func (w writer) guard() {
	w.dropExcept("guard", nftables.ChainHookPostrouting,
		hasOutsideMark(),
		slices.Concat(fromOwnAddress(expr.CmpOpEq), protocol(unix.IPPROTO_TCP), transport(0, 2), in(outsideSet)),
		slices.Concat(fromOwnAddress(expr.CmpOpEq), protocol(unix.IPPROTO_TCP), transport(2, 2), in(fixedSet)),
		// With br_netfilter, the frames of other hosts on a bridge come by here too. They have no input interface and a foreign source.
		slices.Concat(meta(expr.MetaKeyIIF), equals(0, 0, 0, 0), fromOwnAddress(expr.CmpOpNeq)),
	)
	// The node's own packets from an address that it has lost look like those frames, but only they pass the output hook.
	w.dropExcept("own-guard", nftables.ChainHookOutput, fromOwnAddress(expr.CmpOpEq))
}

// dropExcept adds a chain that drops what would reach a sealed peer outside the tunnel.
func (w writer) dropExcept(name string, hook *nftables.ChainHook, exceptions ...match) {
	const vrrp, neighborSolicitation, neighborAdvertisement = 112, 135, 136
	c := w.chain(name, nftables.ChainTypeFilter, hook, *nftables.ChainPriorityFilter)
	accept := verdict(expr.VerdictAccept)
	w.rule(c, w.destination(), notIn(sealedSet), accept)
	w.rule(c, leavesThrough(w.device), accept)
	w.rule(c, leavesThrough("lo"), accept) // after a renumbering, the node may have a peer's former address
	for _, exception := range exceptions {
		w.rule(c, exception, accept)
	}
	// These are tied to a link, and carry no data of an application.
	w.rule(c, protocol(vrrp), accept)
	if w.isIPv6() {
		w.rule(c, protocol(unix.IPPROTO_ICMPV6), transport(0, 1), equals(neighborSolicitation), accept)
		w.rule(c, protocol(unix.IPPROTO_ICMPV6), transport(0, 1), equals(neighborAdvertisement), accept)
	}
	w.rule(c, match{&expr.Counter{}}, verdict(expr.VerdictDrop))
}

// translateSource gives each connection the node's address, the only one that a peer accepts from it. It comes BEFORE the
// masquerading of boxd and kube-proxy, which would take the address of any interface.
func (w writer) translateSource(own netip.Addr) {
	c := w.chain("source", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, *nftables.ChainPriorityNATSource-1)
	w.rule(c, leavesThrough(w.device), match{
		&expr.Immediate{Register: register, Data: own.AsSlice()},
		&expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(w.table.Family), RegAddrMin: register},
	})
}

// keepOutside marks the packets that a routing rule cannot tell from those for the tunnel.
func (w writer) keepOutside(own netip.Addr) {
	const original, reply = 0, 1 // IP_CT_DIR_*; the other keys are those of the original direction
	// A peer's connection to another address than the node's own has come outside the tunnel.
	// The peer would drop a reply from that address in the tunnel.
	isSuchAReply := slices.Concat(
		connection(expr.CtKeyDIRECTION), equals(reply),
		connection(expr.CtKeySRC), in(sealedSet),
		connection(expr.CtKeyDST), match{&expr.Cmp{Op: expr.CmpOpNeq, Register: register, Data: own.AsSlice()}},
	)
	// The exception is a floating address, for a peer that follows those.
	isReplyToFollower := slices.Concat(
		connection(expr.CtKeyDIRECTION), equals(reply),
		connection(expr.CtKeySRC), in(followersSet),
		connection(expr.CtKeyDST), in(floatingSet),
	)
	isRequestToOutsidePort := slices.Concat(
		w.destination(), in(sealedSet),
		protocol(unix.IPPROTO_TCP), transport(2, 2), in(outsideSet), notIn(fixedSet),
		connection(expr.CtKeyDIRECTION), equals(original),
	)
	output := w.chain("own-marks", nftables.ChainTypeRoute, nftables.ChainHookOutput, *nftables.ChainPriorityMangle)
	w.rule(output, isRequestToOutsidePort, setOutsideMark())
	routed := w.chain("routed-replies", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, *nftables.ChainPriorityMangle)
	for _, c := range []*nftables.Chain{output, routed} {
		w.rule(c, isReplyToFollower, verdict(expr.VerdictAccept))
		w.rule(c, isSuchAReply, setOutsideMark())
	}
}

func (w writer) chain(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority nftables.ChainPriority) *nftables.Chain {
	return w.conn.AddChain(&nftables.Chain{Table: w.table, Name: name, Type: kind, Hooknum: hook, Priority: &priority})
}

func (w writer) rule(c *nftables.Chain, parts ...match) {
	w.conn.AddRule(&nftables.Rule{Table: w.table, Chain: c, Exprs: slices.Concat(parts...)})
}

// destination loads a packet's address (RFC 791, RFC 8200).
func (w writer) destination() match {
	if w.isIPv6() {
		return match{&expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: 24, Len: 16}}
	}
	return match{&expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: 16, Len: 4}}
}
