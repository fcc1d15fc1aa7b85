package systemd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/godbus/dbus/v5"
)

// A connection sends many calls in one write. godbus encodes them; its own connection would wake
// several goroutines for each.
type connection struct {
	socket net.Conn
	input  *bufio.Reader
	serial uint32
}

// dial returns a connection that is closed when ctx ends.
func dial(ctx context.Context, path string) (*connection, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = socket.Close() }) // nothing was changed through it
	// BEGIN goes with AUTH, so that systemd has ended the handshake before the first call arrives.
	if _, err := fmt.Fprintf(socket, "\x00AUTH EXTERNAL %x\r\nBEGIN\r\n", strconv.Itoa(os.Geteuid())); err != nil {
		return nil, err
	}
	c := &connection{socket: socket, input: bufio.NewReader(socket)}
	response, err := c.input.ReadString('\n')
	if err != nil {
		return nil, err
	}
	if !strings.HasPrefix(response, "OK ") {
		return nil, fmt.Errorf("cannot authenticate: %q", response)
	}
	return c, nil
}

// call returns that of a method with two arguments.
func call[T string | []string](path dbus.ObjectPath, iface, method string, first, second T) *dbus.Message {
	return &dbus.Message{Type: dbus.TypeMethodCall, Body: []any{first, second}, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldPath:      dbus.MakeVariant(path),
		dbus.FieldInterface: dbus.MakeVariant(iface),
		dbus.FieldMember:    dbus.MakeVariant(method),
		dbus.FieldSignature: dbus.MakeVariant(dbus.SignatureOf(first, second)),
	}}
}

// exchange returns a reply or an error message for each call. systemd sends them in order, between
// the signals that every direct client gets.
func (c *connection) exchange(calls ...*dbus.Message) (replies []*dbus.Message, err error) {
	const serialOffset = 8 // in a message's header; godbus has no way to set it
	var output bytes.Buffer
	for _, m := range calls {
		start := output.Len()
		if err := m.EncodeTo(&output, binary.LittleEndian); err != nil {
			return nil, err
		}
		c.serial++
		binary.LittleEndian.PutUint32(output.Bytes()[start+serialOffset:], c.serial)
	}
	if _, err := output.WriteTo(c.socket); err != nil {
		return nil, err
	}
	for len(replies) < len(calls) {
		m, err := dbus.DecodeMessage(c.input)
		if err != nil {
			return nil, err
		}
		if m.Type != dbus.TypeSignal {
			replies = append(replies, m)
		}
	}
	return replies, nil
}
