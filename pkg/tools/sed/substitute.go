package sed

import (
	"bytes"
	"errors"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

var errNoGroup = errors.New("cannot replace: the last pattern has fewer groups than the replacement refers to")

func (m *Machine) substitute(s *substitution) {
	re := m.regexp(s.re)
	if s.groups > re.Groups() {
		m.err = errNoGroup
		return
	}
	count := s.first
	if s.all {
		count = -1
	}
	numbers, size := re.AppendAll(m.matches[:0], m.space, count, s.groups > 0)
	m.matches = numbers
	if size == 0 || len(numbers)/size < s.first {
		return
	}
	out := m.spare[:0]
	last := 0
	for match := range slices.Chunk(numbers[(s.first-1)*size:], size) {
		out = append(out, m.space[last:match[0]]...)
		out = s.replace(out, m.space, match)
		last = match[1]
	}
	out = append(out, m.space[last:]...)
	m.space, m.spare = append(m.space[:0], out...), out
	m.replaced = true
	for range s.print {
		m.print(m.space)
	}
	if s.file != "" {
		m.write(s.file, m.space, m.ended)
	}
}

// replace appends what stands for a match.
func (s *substitution) replace(out, text []byte, match []int) []byte {
	var all, next byte // the changes of case that are on
	for i := range s.with {
		piece := &s.with[i]
		switch piece.turn {
		case 'U', 'L':
			all, next = piece.turn, 0
			continue
		case 'E':
			all, next = 0, 0
			continue
		case 'u', 'l':
			next = piece.turn
			continue
		}
		part := posixre.Bytes(piece.text)
		if piece.group >= 0 {
			if match[2*piece.group] < 0 {
				continue
			}
			part = text[match[2*piece.group]:match[2*piece.group+1]]
		}
		if len(part) == 0 {
			continue
		}
		switch all {
		case 'U':
			part = bytes.ToUpper(part)
		case 'L':
			part = bytes.ToLower(part)
		}
		if next != 0 {
			first, size := utf8.DecodeRune(part)
			if next == 'u' {
				first = unicode.ToUpper(first)
			} else {
				first = unicode.ToLower(first)
			}
			out = utf8.AppendRune(out, first)
			part, next = part[size:], 0
		}
		out = append(out, part...)
	}
	return out
}
