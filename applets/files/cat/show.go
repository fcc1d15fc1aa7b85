package cat

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
)

// A shower changes lines on their way. It goes on from file to file: a line may begin in
// one and end in the next.
type shower struct {
	number, numberFull, squeeze, hidden, ends, tabs bool

	out       *bufio.Writer
	line      int
	lineStart bool
	empty     int // empty lines just before
}

func (s *shower) show(r io.Reader, buffer []byte) error {
	for {
		n, err := r.Read(buffer)
		for text := buffer[:n]; len(text) > 0; text = text[1:] {
			s.byte(text[0])
			if end := s.unchanged(text[1:]); end > 0 {
				s.out.Write(text[1 : 1+end])
				text = text[end:]
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := s.out.Flush(); err != nil {
			return err
		}
	}
}

// unchanged returns how many bytes at the start of a text pass as they are.
func (s *shower) unchanged(text []byte) int {
	if s.lineStart || s.hidden || s.tabs {
		return 0
	}
	line, _, _ := bytes.Cut(text, []byte{'\n'})
	return len(line)
}

func (s *shower) byte(c byte) {
	if s.lineStart {
		if c != '\n' {
			s.empty = 0
		} else if s.empty++; s.squeeze && s.empty > 1 {
			return
		}
		if s.numberFull && c != '\n' || s.number && !s.numberFull {
			s.line++
			fmt.Fprintf(s.out, "%6d\t", s.line)
		}
	}
	s.lineStart = c == '\n'
	switch {
	case c == '\n':
		if s.ends {
			s.out.WriteByte('$')
		}
		s.out.WriteByte(c)
	case c == '\t' && s.tabs:
		s.out.WriteString("^I")
	case c == '\t' || !s.hidden:
		s.out.WriteByte(c)
	default:
		if c >= 0x80 {
			s.out.WriteString("M-")
			c -= 0x80
		}
		if c < ' ' || c == 0x7f {
			s.out.WriteByte('^')
			c ^= 0x40
		}
		s.out.WriteByte(c)
	}
}
