package ip

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

// linkSet changes a link. All words are read before the first change is made, so that a
// typing error changes nothing.
func (t *tool) linkSet(w *words) error {
	var found netlink.Link
	var changes []func(netlink.Link) error
	for word, ok := w.next(); ok; word, ok = w.next() {
		change, err := linkChange(word, w)
		if err != nil {
			return err
		}
		if change != nil {
			changes = append(changes, change)
			continue
		}
		if found != nil {
			return cli.Usagef("unknown link setting %q: use up, down, mtu, name, address, alias, master, nomaster, netns, arp, multicast, allmulticast, promisc, txqueuelen or group", word)
		}
		if word == "dev" {
			found, err = w.device(word)
		} else {
			found, err = device(word)
		}
		if err != nil {
			return err
		}
	}
	if found == nil || len(changes) == 0 {
		return cli.Usagef("missing link or setting, as in 'ip link set eth0 up'")
	}
	for _, change := range changes {
		if err := change(found); err != nil {
			return refused("change", found.Attrs().Name, err)
		}
	}
	return nil
}

// linkChange reads one change. It returns none when the word is not a change.
func linkChange(word string, w *words) (func(netlink.Link) error, error) {
	switches := map[string][2]func(netlink.Link) error{
		"arp":          {netlink.LinkSetARPOff, netlink.LinkSetARPOn},
		"multicast":    {netlink.LinkSetMulticastOff, netlink.LinkSetMulticastOn},
		"allmulticast": {netlink.LinkSetAllmulticastOff, netlink.LinkSetAllmulticastOn},
		"promisc":      {netlink.SetPromiscOff, netlink.SetPromiscOn},
	}
	if s, ok := switches[word]; ok {
		on, err := w.onOff(word)
		if on {
			return s[1], err
		}
		return s[0], err
	}
	switch word {
	case "up":
		return netlink.LinkSetUp, nil
	case "down":
		return netlink.LinkSetDown, nil
	case "nomaster":
		return netlink.LinkSetNoMaster, nil
	case "mtu":
		mtu, err := w.number(word)
		return func(l netlink.Link) error { return netlink.LinkSetMTU(l, mtu) }, err
	case "txqueuelen", "txqlen", "qlen":
		length, err := w.number(word)
		return func(l netlink.Link) error { return netlink.LinkSetTxQLen(l, length) }, err
	case "group":
		group, err := w.named(word, netx.Names{{Number: 0, Name: "default"}})
		return func(l netlink.Link) error { return netlink.LinkSetGroup(l, group) }, err
	case "address":
		addr, err := w.hardware(word)
		return func(l netlink.Link) error { return netlink.LinkSetHardwareAddr(l, addr) }, err
	case "name":
		name, err := w.value(word)
		return func(l netlink.Link) error { return netlink.LinkSetName(l, name) }, err
	case "alias":
		alias, err := w.value(word)
		return func(l netlink.Link) error { return netlink.LinkSetAlias(l, alias) }, err
	case "master":
		master, err := w.device(word)
		return func(l netlink.Link) error { return netlink.LinkSetMaster(l, master) }, err
	case "netns":
		name, err := w.value(word)
		return func(l netlink.Link) error { return moveLink(l, name) }, err
	}
	return nil, nil
}

// moveLink gives a link to a named namespace, or to that of a process.
func moveLink(l netlink.Link, name string) error {
	var pid int
	if _, err := fmt.Sscanf(name, "%d", &pid); err == nil && fmt.Sprint(pid) == name {
		return netlink.LinkSetNsPid(l, pid)
	}
	file, err := netx.OpenNamespace(name)
	if err != nil {
		return cli.Cannot("open namespace", name, err)
	}
	defer file.Close()
	return netlink.LinkSetNsFd(l, int(file.Fd()))
}

func (t *tool) linkDelete(w *words) error {
	name, err := w.value("delete")
	if name == "dev" && err == nil {
		name, err = w.value("dev")
	}
	if err != nil {
		return err
	}
	found, err := device(name)
	if err != nil {
		return err
	}
	if word, ok := w.next(); ok && word != "type" {
		return cli.Usagef("unexpected %q after the link to delete", word)
	}
	return refused("delete", name, netlink.LinkDel(found))
}

// linkProperty is "ip link property add|del dev eth0 altname long-name".
func (t *tool) linkProperty(w *words) error {
	verb, _ := w.next()
	var found netlink.Link
	for word, ok := w.next(); ok; word, ok = w.next() {
		var err error
		switch {
		case word == "dev":
			if found, err = w.device(word); err != nil {
				return err
			}
		case word == "altname" && found != nil && (verb == "add" || verb == "del"):
			name, err := w.value(word)
			if err != nil {
				return err
			}
			change := netlink.LinkAddAltName
			if verb == "del" {
				change = netlink.LinkDelAltName
			}
			if err := change(found, name); err != nil {
				return refused(verb+" alternative name", name, err)
			}
		default:
			return cli.Usagef("unexpected %q: write 'ip link property add dev eth0 altname NAME'", word)
		}
	}
	return nil
}

// linkAdd makes a virtual link.
func (t *tool) linkAdd(w *words) error {
	attrs := netlink.NewLinkAttrs()
	var kind string
	for kind == "" {
		word, ok := w.next()
		if !ok {
			return cli.Usagef("cannot add a link without its type, as in 'ip link add br0 type bridge'")
		}
		var err error
		switch word {
		case "type":
			kind, err = w.value(word)
		case "link":
			attrs.ParentIndex, err = w.deviceIndex(word)
		case "mtu":
			attrs.MTU, err = w.number(word)
		case "txqueuelen", "txqlen", "qlen":
			attrs.TxQLen, err = w.number(word)
		case "address":
			attrs.HardwareAddr, err = w.hardware(word)
		case "name", "dev":
			attrs.Name, err = w.value(word)
		default:
			if attrs.Name != "" {
				return cli.Usagef("unexpected %q: the link is already named %s", word, attrs.Name)
			}
			attrs.Name = word
		}
		if err != nil {
			return err
		}
	}
	made, err := newLink(attrs, kind, w)
	if err != nil {
		return err
	}
	if made.Attrs().Name == "" {
		return cli.Usagef("cannot add a link without a name")
	}
	err = netlink.LinkAdd(made)
	if errors.Is(err, unix.EOPNOTSUPP) {
		err = fmt.Errorf("%w; this kernel does not support links of type %s", err, kind)
	}
	return refused("add", made.Attrs().Name, err)
}
