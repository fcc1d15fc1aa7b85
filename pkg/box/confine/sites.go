package confine

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/privateport"
)

// A container leaves its node with the node's address, as the proxy does. So its node marks its SYN segments, and the
// node of a site refuses the marked ones. The mark is in the urgent pointer, which TCP ignores without the flag URG and
// which routers, unlike DSCP, leave alone. See docs/adr/0184-a-sites-port-is-for-the-proxy.md.
const (
	containerMark  = 0xc0b0
	checksumOffset = 16
	urgentOffset   = 18
)

// A Site is a port of the node that is only for the proxy.
type Site struct {
	Application string
	Port        uint16
	Targets     []netip.AddrPort // the container's own addresses
}

// guardSites covers the containers of other nodes, and those on this node's network. boxd leads no other container to a site.
func (l Limits) guardSites(w writer) {
	mark := binaryutil.BigEndian.PutUint16(containerMark)
	sites := w.chain("sites")
	for _, s := range l.Sites {
		w.rule(sites, opensTCP(), toPort(s.Port), goesToType(unix.RTN_LOCAL), reset())
	}
	// The priority of mangling comes BEFORE the translation of published ports.
	arriving := w.base("sites-prerouting", nftables.ChainHookPrerouting, nftables.ChainPriorityMangle)
	w.rule(arriving, opensChosenPort(), equals(transport(urgentOffset, 2), mark), goTo(sites))

	setMark := match{
		&expr.Immediate{Register: register, Data: mark},
		&expr.Payload{
			OperationType: expr.PayloadWrite, SourceRegister: register, Base: expr.PayloadBaseTransportHeader, Offset: urgentOffset, Len: 2,
			CsumType: expr.CsumTypeInet, CsumOffset: checksumOffset,
		},
	}
	marks := w.chain("marks")
	w.rule(w.base("sites-forward", nftables.ChainHookForward, nftables.ChainPriorityMangle), opensChosenPort(), goTo(marks))
	for _, bridge := range l.Marked {
		w.rule(marks, arrivesThrough(bridge), not(leavesThrough(bridge)), setMark)
	}
	if len(l.Marked) > 0 {
		w.rule(marks, leavesThrough(layout.TunnelInterface), setMark) // pods get the node's address there too
	}

	own := w.base("sites-output", nftables.ChainHookOutput, nftables.ChainPriorityMangle)
	w.rule(own, not(protocol(unix.IPPROTO_TCP)), verdict(expr.VerdictAccept))
	w.rule(own, not(hasSYN()), verdict(expr.VerdictAccept))
	for _, c := range l.Clients {
		if c.Application == "" {
			continue
		}
		for _, to := range l.targetsOfOthers(c.Application) {
			w.rule(own, isIn(c.Cgroup), goesTo(to.Addr()), opensTCP(), toPort(to.Port()), reset())
		}
		if len(l.Marked) > 0 {
			w.rule(own, isIn(c.Cgroup), opensChosenPort(), setMark)
		}
		w.rule(own, isIn(c.Cgroup), goTo(sites))
	}
}

func (l Limits) targetsOfOthers(application string) (all []netip.AddrPort) {
	for _, s := range l.Sites {
		if s.Application != application {
			all = append(all, s.Targets...)
		}
	}
	return all
}

// opensChosenPort matches new connections to the range that the ports of sites are in.
func opensChosenPort() match {
	first, last := binaryutil.BigEndian.PutUint16(privateport.FirstChosen), binaryutil.BigEndian.PutUint16(privateport.LastChosen)
	return slices.Concat(opensTCP(), match{transport(2, 2), &expr.Range{Op: expr.CmpOpEq, Register: register, FromData: first, ToData: last}})
}
