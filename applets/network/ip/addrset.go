package ip

import (
	"net"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

func (t *tool) addressAdd(w *words) error { return t.addressChange(w, "add", netlink.AddrAdd) }
func (t *tool) addressReplace(w *words) error {
	return t.addressChange(w, "replace", netlink.AddrReplace)
}
func (t *tool) addressDelete(w *words) error { return t.addressChange(w, "delete", netlink.AddrDel) }

func (t *tool) addressChange(w *words, verb string, change func(netlink.Link, *netlink.Addr) error) error {
	// The library computes a broadcast address unless told that there is none.
	addr := &netlink.Addr{Scope: -1, Broadcast: net.IPv4zero}
	var found netlink.Link
	var prefix netip.Prefix
	flags := map[string]int{
		"nodad": unix.IFA_F_NODAD, "home": unix.IFA_F_HOMEADDRESS, "mngtmpaddr": unix.IFA_F_MANAGETEMPADDR,
		"noprefixroute": unix.IFA_F_NOPREFIXROUTE, "autojoin": unix.IFA_F_MCAUTOJOIN, "optimistic": unix.IFA_F_OPTIMISTIC,
	}
	for word, ok := w.next(); ok; word, ok = w.next() {
		if flag, ok := flags[word]; ok {
			addr.Flags |= flag
			continue
		}
		var err error
		switch word {
		case "dev":
			found, err = w.device(word)
		case "label":
			addr.Label, err = w.value(word)
		case "scope":
			addr.Scope, err = w.named(word, netx.Scopes())
		case "peer", "remote":
			var peer string
			if peer, err = w.value(word); err == nil {
				var p netip.Prefix
				p, err = parsePrefix(peer, t.family)
				addr.Peer = ipNet(p)
			}
		case "broadcast", "brd":
			err = setBroadcast(w, word, addr, prefix)
		case "valid_lft":
			addr.ValidLft, err = w.lifetime(word)
		case "preferred_lft":
			addr.PreferedLft, err = w.lifetime(word)
		default:
			if word == "local" {
				word, err = w.value(word)
			}
			if err == nil {
				prefix, err = parsePrefix(word, t.family)
				addr.IPNet = ipNet(prefix)
			}
		}
		if err != nil {
			return err
		}
	}
	switch {
	case !prefix.IsValid():
		return cli.Usagef("cannot %s: missing address, as in 'ip addr %s 192.0.2.10/24 dev eth0'", verb, verb)
	case found == nil:
		return cli.Usagef("cannot %s %s: missing device, as in 'dev eth0'", verb, prefix)
	}
	if (addr.ValidLft != 0) != (addr.PreferedLft != 0) && addr.ValidLft == 0 {
		addr.ValidLft = forever
	} else if addr.ValidLft != 0 && addr.PreferedLft == 0 {
		addr.PreferedLft = addr.ValidLft
	}
	if addr.Scope < 0 {
		addr.Scope = 0
		if prefix.Addr().Is4() && prefix.Addr().IsLoopback() {
			addr.Scope = unix.RT_SCOPE_HOST
		}
	}
	return refused(verb, prefix.String(), change(found, addr))
}

func (w *words) lifetime(after string) (int, error) {
	word, _ := w.peek()
	if word == "forever" {
		w.next()
		return forever, nil
	}
	w.rest = append([]string{strings.TrimSuffix(word, "sec")}, w.rest[min(1, len(w.rest)):]...)
	return w.number(after)
}

// setBroadcast reads an address, or "+" for the last address of the prefix.
func setBroadcast(w *words, word string, addr *netlink.Addr, prefix netip.Prefix) error {
	if next, _ := w.peek(); next != "+" {
		broadcast, err := w.address(word)
		addr.Broadcast = broadcast
		return err
	}
	w.next()
	if !prefix.IsValid() || !prefix.Addr().Is4() {
		return cli.Usagef("cannot derive the broadcast address: write 'brd +' after an IPv4 prefix")
	}
	last := prefix.Addr().As4()
	for i, m := range net.CIDRMask(prefix.Bits(), 32) {
		last[i] |= ^m
	}
	addr.Broadcast = last[:]
	return nil
}

// addressFlush deletes what the words select. Nothing selected would be everything, so
// that is refused.
func (t *tool) addressFlush(w *words) error {
	if _, ok := w.peek(); !ok {
		return cli.Usagef("cannot flush all addresses at once: name a device, as in 'ip addr flush dev eth0'")
	}
	filter, err := t.addressFilter(w)
	if err != nil {
		return err
	}
	links, err := t.readLinks()
	if err != nil {
		return err
	}
	all, err := readAddresses(t.family)
	if err != nil {
		return err
	}
	for _, a := range all {
		for _, l := range links {
			if a.index != l.index || !filter.linkFilter.match(l) || !filter.match(a) {
				continue
			}
			prefix := netip.PrefixFrom(a.local(), a.bits)
			gone := &netlink.Addr{IPNet: ipNet(prefix), Broadcast: net.IPv4zero, LinkIndex: a.index}
			if peer := a.Attrs.Addr(unix.IFA_ADDRESS); peer.IsValid() && peer != a.local() {
				gone.Peer = ipNet(netip.PrefixFrom(peer, a.bits))
			}
			err := netlink.AddrDel(nil, gone)
			// A secondary address goes with its primary one.
			if err != nil && err != unix.EADDRNOTAVAIL {
				return refused("delete", prefix.String(), err)
			}
		}
	}
	return nil
}
