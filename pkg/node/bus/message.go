package bus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"
)

const (
	maxMessage = 16 << 20
	maxHello   = 4 << 10 // all that is read from a user without access
	maxFiles   = 253     // SCM_MAX_FD

	// Offsets in the fixed part of a header; see "Message Format" in the specification.
	bodyLengthAt, serialAt, fieldsLengthAt, fixedSize = 4, 8, 12, 16
)

var errProtocol = errors.New("protocol violation")

// A message keeps its body as it arrived: decoding and encoding again would change the types
// inside variants.
type message struct {
	*dbus.Message
	order  binary.ByteOrder
	serial uint32
	raw    []byte // the body
	files  []int
}

// readMessage reads one message of at most limit bytes, and validates it.
func readMessage(r io.Reader, limit int64) (*message, error) {
	var data bytes.Buffer
	if _, err := io.CopyN(&data, r, fixedSize); err != nil {
		return nil, err
	}
	m, fixed := &message{order: binary.LittleEndian}, data.Bytes()
	if fixed[0] == 'B' {
		m.order = binary.BigEndian
	}
	m.serial = m.order.Uint32(fixed[serialAt:])
	header := (fixedSize + int64(m.order.Uint32(fixed[fieldsLengthAt:])) + 7) &^ 7
	size := header + int64(m.order.Uint32(fixed[bodyLengthAt:]))
	if version := fixed[3]; size > limit || version != 1 || m.serial == 0 {
		return nil, fmt.Errorf("%w: a message of version %d with serial %d and %d bytes; the limit is %d", errProtocol, version, m.serial, size, limit)
	}
	_, err := io.CopyN(&data, r, size-fixedSize)
	if err != nil {
		return nil, err
	}
	if !wellFormed(data.Bytes(), m.order) {
		return nil, fmt.Errorf("%w: a message has an invalid signature, or does not match it", errProtocol)
	}
	m.raw = data.Bytes()[header:]
	m.Message, err = dbus.DecodeMessage(&data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errProtocol, err)
	}
	// A client library would take these for the end of its own connection.
	if m.field(dbus.FieldInterface) == driverName+".Local" || m.field(dbus.FieldPath) == string(driverPath)+"/Local" {
		return nil, fmt.Errorf("%w: a message uses a reserved local name", errProtocol)
	}
	return m, nil
}

func newMessage(m *dbus.Message, serial uint32) (*message, error) {
	var data bytes.Buffer
	if err := m.EncodeTo(&data, binary.LittleEndian); err != nil {
		return nil, err
	}
	length := int(binary.LittleEndian.Uint32(data.Bytes()[bodyLengthAt:]))
	return &message{Message: m, order: binary.LittleEndian, serial: serial, raw: data.Bytes()[data.Len()-length:]}, nil
}

// encode returns the current header followed by the original body.
func (m *message) encode() ([]byte, error) {
	var header bytes.Buffer
	if err := (&dbus.Message{Type: m.Type, Flags: m.Flags, Headers: m.Headers}).EncodeTo(&header, m.order); err != nil {
		return nil, err
	}
	data := slices.Concat(header.Bytes(), m.raw)
	m.order.PutUint32(data[bodyLengthAt:], uint32(len(m.raw)))
	m.order.PutUint32(data[serialAt:], m.serial)
	return data, nil
}

// field returns a header field that is text, or "".
func (m *message) field(f dbus.HeaderField) string {
	switch value := m.Headers[f].Value().(type) {
	case string:
		return value
	case dbus.ObjectPath:
		return string(value)
	case dbus.Signature:
		return value.String()
	}
	return ""
}

func (m *message) number(f dbus.HeaderField) uint32 {
	n, _ := m.Headers[f].Value().(uint32)
	return n
}

func (m *message) wantsReply() bool { return m.Flags&dbus.FlagNoReplyExpected == 0 }

func (m *message) closeFiles() { closeAll(m.files) }

func closeAll(files []int) {
	for _, fd := range files {
		_ = unix.Close(fd)
	}
}
