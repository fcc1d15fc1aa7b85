// Package netx holds what several parts of corebox need of Linux networking and the
// netlink library does not give: the kernel's answers attribute by attribute, the names
// of its numbers, and named network namespaces. It decides nothing about a node's
// network; ip, ss and the container engine call it.
package netx

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Attrs are the attributes of one netlink message, by type. One that is absent reads
// as zero.
type Attrs map[uint16][]byte

// ParseAttrs reads a run of attributes.
func ParseAttrs(data []byte) (Attrs, error) {
	list, err := nl.ParseRouteAttr(data)
	if err != nil {
		return nil, fmt.Errorf("cannot read a netlink attribute: %w", err)
	}
	attrs := make(Attrs, len(list))
	for _, a := range list {
		attrs[a.Attr.Type&^(unix.NLA_F_NESTED|unix.NLA_F_NET_BYTEORDER)] = a.Value
	}
	return attrs, nil
}

// Has says whether the kernel sent the attribute.
func (a Attrs) Has(kind uint16) bool { return a[kind] != nil }

// Uint returns an integer of one, two, four or eight bytes in the machine's order.
func (a Attrs) Uint(kind uint16) uint64 {
	switch b := a[kind]; len(b) {
	case 1:
		return uint64(b[0])
	case 2:
		return uint64(binary.NativeEndian.Uint16(b))
	case 4:
		return uint64(binary.NativeEndian.Uint32(b))
	case 8:
		return binary.NativeEndian.Uint64(b)
	}
	return 0
}

// Text returns a string without the zero byte that ends it.
func (a Attrs) Text(kind uint16) string {
	text, _, _ := strings.Cut(string(a[kind]), "\x00")
	return text
}

// Addr returns an IP address; not valid when absent.
func (a Attrs) Addr(kind uint16) netip.Addr {
	addr, _ := netip.AddrFromSlice(a[kind])
	return addr
}

// Nested returns the attributes inside one.
func (a Attrs) Nested(kind uint16) Attrs {
	nested, err := ParseAttrs(a[kind])
	if err != nil {
		return nil
	}
	return nested
}

// A Message is one answer of the kernel: the fixed part, whose layout depends on what
// was asked, and the attributes behind it.
type Message struct {
	Header []byte
	Attrs  Attrs
}

// Dump asks for all objects of a kind (unix.RTM_GETLINK, ...). header is the fixed part
// of both the question and the answers. A dump that the kernel's state changed under is
// asked for again.
func Dump(kind int, header nl.NetlinkRequestData, attrs ...*nl.RtAttr) ([]Message, error) {
	for range 10 {
		messages, err := ask(kind, unix.NLM_F_DUMP, header, attrs)
		if !errors.Is(err, nl.ErrDumpInterrupted) {
			return messages, err
		}
	}
	return nil, errBusy
}

var errBusy = errors.New("the kernel's tables change too fast to be read")

// Get asks for one object.
func Get(kind int, header nl.NetlinkRequestData, attrs ...*nl.RtAttr) (Message, error) {
	messages, err := ask(kind, 0, header, attrs)
	if err != nil {
		return Message{}, err
	}
	if len(messages) == 0 {
		return Message{}, errors.New("the kernel did not respond")
	}
	return messages[0], nil
}

func ask(kind, flags int, header nl.NetlinkRequestData, attrs []*nl.RtAttr) ([]Message, error) {
	request := nl.NewNetlinkRequest(kind, flags)
	request.AddData(header)
	for _, a := range attrs {
		request.AddData(a)
	}
	answers, err := request.Execute(unix.NETLINK_ROUTE, 0)
	if err != nil {
		return nil, err
	}
	return split(answers, header.Len())
}

// split parts answers into what is fixed and the attributes.
func split(answers [][]byte, headerLen int) ([]Message, error) {
	messages := make([]Message, 0, len(answers))
	for _, answer := range answers {
		if len(answer) < headerLen {
			return nil, errors.New("cannot read a netlink message: it is too short")
		}
		attrs, err := ParseAttrs(answer[headerLen:])
		if err != nil {
			return nil, err
		}
		messages = append(messages, Message{answer[:headerLen], attrs})
	}
	return messages, nil
}
