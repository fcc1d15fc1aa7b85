package bus

import (
	"encoding/binary"
	"strings"

	"github.com/godbus/dbus/v5"
)

const (
	basicTypes = "ybnqiuxtdsogh"
	maxDepth   = 64 // of containers and variants
)

// wellFormed reports whether the values of a message lie as its signatures say; see
// "Marshaling" in the specification. It must hold BEFORE godbus decodes the message: godbus
// accepts an empty struct, and would read an array of those until memory runs out.
func wellFormed(data []byte, order binary.ByteOrder) bool {
	s := &scanner{data: data, order: order, at: fieldsLengthAt}
	signature := ""
	s.array(8, func() {
		s.take(8, 0)
		field := s.number(1)
		kind := s.signature()
		if kind == "g" && field == int(dbus.FieldSignature) {
			signature = s.signature()
		} else {
			s.variant(kind, 0)
		}
	})
	s.take(8, 0)
	s.values(signature, 0)
	return !s.failed
}

// typeLength returns the length of the first complete type of a signature, or 0 if it has none.
func typeLength(signature string) int {
	switch {
	case signature == "":
	case strings.IndexByte(basicTypes+"v", signature[0]) >= 0:
		return 1
	case len(signature) > 2 && signature[:2] == "a{" && strings.IndexByte(basicTypes, signature[2]) >= 0:
		if n := typeLength(signature[3:]); n > 0 && strings.HasPrefix(signature[3+n:], "}") {
			return n + 4
		}
	case signature[0] == 'a':
		if n := typeLength(signature[1:]); n > 0 {
			return n + 1
		}
	case signature[0] == '(':
		end := 1
		for n := typeLength(signature[end:]); n > 0; n = typeLength(signature[end:]) {
			end += n
		}
		if end > 1 && strings.HasPrefix(signature[end:], ")") {
			return end + 1
		}
	}
	return 0
}

// alignment is also the size of a type of fixed size.
func alignment(code byte) int {
	switch code {
	case 'y', 'g', 'v':
		return 1
	case 'n', 'q':
		return 2
	case 'x', 't', 'd', '(', '{':
		return 8
	}
	return 4
}

// A scanner passes over the values of a message. Once it has failed, it reads nothing.
type scanner struct {
	data   []byte
	order  binary.ByteOrder
	at     int
	failed bool
}

func (s *scanner) take(align, size int) []byte {
	start := (s.at + align - 1) &^ (align - 1)
	s.failed = s.failed || size < 0 || size > len(s.data)-start
	if s.failed {
		return nil
	}
	s.at = start + size
	return s.data[start:s.at]
}

// number reads a byte or a uint32.
func (s *scanner) number(size int) int {
	data := s.take(size, size)
	switch len(data) {
	case 1:
		return int(data[0])
	case 4:
		return int(s.order.Uint32(data))
	}
	return 0
}

// text reads a string whose length is a number of this size.
func (s *scanner) text(size int) []byte {
	data := s.take(1, s.number(size))
	s.take(1, 1)
	return data
}

func (s *scanner) signature() string { return string(s.text(1)) }

func (s *scanner) array(align int, element func()) {
	size := s.number(4)
	s.take(align, 0)
	end := s.at + size
	for !s.failed && s.at < end {
		element()
	}
	s.failed = s.failed || s.at != end
}

func (s *scanner) variant(signature string, depth int) {
	s.failed = s.failed || signature == "" || typeLength(signature) != len(signature)
	s.values(signature, depth+1)
}

func (s *scanner) values(signature string, depth int) {
	for !s.failed && signature != "" {
		n := typeLength(signature)
		s.failed = n == 0 || depth > maxDepth
		if !s.failed {
			s.value(signature[:n], depth)
		}
		signature = signature[n:]
	}
}

func (s *scanner) value(kind string, depth int) {
	switch code := kind[0]; code {
	case 's', 'o':
		s.text(4)
	case 'g':
		s.text(1)
	case 'v':
		s.variant(s.signature(), depth)
	case 'a':
		s.array(alignment(kind[1]), func() { s.value(kind[1:], depth+1) })
	case '(', '{':
		s.take(8, 0)
		s.values(kind[1:len(kind)-1], depth+1)
	default:
		s.take(alignment(code), alignment(code))
	}
}
