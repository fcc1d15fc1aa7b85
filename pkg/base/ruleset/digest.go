package ruleset

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// The kernel's messages are hashed as they are. The nftables library would decode them, but it
// skips the expressions that it does not know, and a foreign rule may consist of those.

// headerSize is that of struct nfgenmsg, which precedes the attributes.
const headerSize = 4

// tableAttribute names the table in the messages of all kinds of objects.
const tableAttribute = 1

// read fills in the digests, and returns the generation of the ruleset that they are of.
func read(conn *netlink.Conn, parts []Part) (Seal, uint32, error) {
	seal := slices.Clone(parts)
	before, err := generation(conn)
	if err != nil {
		return nil, 0, err
	}
	for attempt := 1; ; attempt++ {
		for i, part := range seal {
			seal[i].Digest, err = digest(conn, part)
			if err != nil {
				return nil, 0, fmt.Errorf("cannot read the %s: %w", part, err)
			}
		}
		after, err := generation(conn)
		if err != nil || after == before || attempt == attempts {
			return seal, after, err
		}
		before = after
	}
}

// generation counts the transactions of the network namespace.
func generation(conn *netlink.Conn) (uint32, error) {
	replies, err := request(conn, unix.NFT_MSG_GETGEN, 0, unix.NFPROTO_UNSPEC)
	if err != nil {
		return 0, fmt.Errorf("cannot read the nftables ruleset: %w", err)
	}
	for _, reply := range replies {
		if id := reply.get(unix.NFTA_GEN_ID); len(id) == 4 {
			return binary.BigEndian.Uint32(id), nil
		}
	}
	return 0, errors.New("cannot read the nftables ruleset: the response has no generation")
}

func digest(conn *netlink.Conn, p Part) (string, error) {
	var items [][]byte
	for _, kind := range []int{unix.NFT_MSG_GETTABLE, unix.NFT_MSG_GETCHAIN, unix.NFT_MSG_GETRULE, unix.NFT_MSG_GETSET} {
		objects, err := dump(conn, p, kind)
		if err != nil {
			return "", err
		}
		for _, o := range objects {
			items = append(items, o.content(kind))
			if kind != unix.NFT_MSG_GETSET || p.Chain != "" {
				continue
			}
			elements, err := setElements(conn, p, o.get(unix.NFTA_SET_NAME))
			if err != nil {
				return "", err
			}
			items = append(items, elements...)
		}
	}
	if p.Chain != "" {
		items = slices.DeleteFunc(items, func(item []byte) bool { return !bytes.Contains(item, terminated(p.Chain)) })
	}
	if len(items) == 0 {
		return "", nil
	}
	return fmt.Sprintf("%x", sha256.Sum256(bytes.Join(items, nil))), nil
}

// setElements sorts them, because a hash table lists them in any order.
func setElements(conn *netlink.Conn, p Part, set []byte) ([][]byte, error) {
	lists, err := dump(conn, p, unix.NFT_MSG_GETSETELEM, netlink.Attribute{Type: unix.NFTA_SET_ELEM_LIST_SET, Data: set})
	var elements [][]byte
	for _, list := range lists {
		for _, element := range nested(list.get(unix.NFTA_SET_ELEM_LIST_ELEMENTS)) {
			elements = append(elements, element.Data)
		}
	}
	slices.SortFunc(elements, bytes.Compare)
	return elements, err
}

// dump lists the objects of one kind in a table. The kernel applies the filter only to some kinds.
func dump(conn *netlink.Conn, p Part, kind int, filter ...netlink.Attribute) ([]object, error) {
	table := netlink.Attribute{Type: tableAttribute, Data: terminated(p.Table)}
	objects, err := request(conn, kind, netlink.Dump, byte(p.Family), append(filter, table)...)
	if errors.Is(err, unix.ENOENT) {
		return nil, nil
	}
	return slices.DeleteFunc(objects, func(o object) bool { return !bytes.Equal(o.get(tableAttribute), table.Data) }), err
}

func request(conn *netlink.Conn, kind int, flags netlink.HeaderFlags, family byte, attributes ...netlink.Attribute) ([]object, error) {
	data, err := netlink.MarshalAttributes(attributes)
	if err != nil {
		return nil, err
	}
	replies, err := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: netlink.HeaderType(unix.NFNL_SUBSYS_NFTABLES<<8 | kind), Flags: netlink.Request | flags},
		Data:   append([]byte{family, unix.NFNETLINK_V0, 0, 0}, data...),
	})
	var objects []object
	for _, reply := range replies {
		if len(reply.Data) > headerSize {
			objects = append(objects, nested(reply.Data[headerSize:]))
		}
	}
	return objects, err
}

func terminated(name string) []byte { return append([]byte(name), 0) }

// An object is the attributes of a table, chain, rule, set or expression.
type object []netlink.Attribute

func nested(data []byte) object {
	attributes, _ := netlink.UnmarshalAttributes(data) // they come from the kernel
	return attributes
}

func (o object) get(attribute uint16) []byte {
	for _, a := range o {
		if a.Type&^netlink.Nested == attribute {
			return a.Data
		}
	}
	return nil
}

// content returns what decides about packets. Handles, reference counts and counters do not.
func (o object) content(kind int) []byte {
	switch kind {
	case unix.NFT_MSG_GETTABLE:
		return slices.Concat(o.get(unix.NFTA_TABLE_NAME), o.get(unix.NFTA_TABLE_FLAGS))
	case unix.NFT_MSG_GETCHAIN:
		return slices.Concat(o.get(unix.NFTA_CHAIN_NAME), o.get(unix.NFTA_CHAIN_TYPE), o.get(unix.NFTA_CHAIN_HOOK), o.get(unix.NFTA_CHAIN_POLICY))
	case unix.NFT_MSG_GETSET:
		return slices.Concat(o.get(unix.NFTA_SET_NAME), o.get(unix.NFTA_SET_FLAGS))
	}
	rule := slices.Clone(o.get(unix.NFTA_RULE_CHAIN))
	for _, expression := range nested(o.get(unix.NFTA_RULE_EXPRESSIONS)) {
		if !bytes.Equal(nested(expression.Data).get(unix.NFTA_EXPR_NAME), terminated("counter")) {
			rule = append(rule, expression.Data...)
		}
	}
	return rule
}
