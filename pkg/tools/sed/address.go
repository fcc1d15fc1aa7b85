package sed

import (
	"errors"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// addresses reads none, one or two addresses.
func (p *parser) addresses(c *command) (err error) {
	if c.from, err = p.address(); err != nil || c.from == nil {
		return err
	}
	p.blank()
	if !p.take(',') {
		if c.from.kind == atLine && c.from.line == 0 {
			return errors.New("there is no line 0")
		}
		return nil
	}
	p.blank()
	switch {
	case p.take('+'):
		c.to = &address{kind: atPlus, line: p.number(0)}
	case p.take('~'):
		c.to = &address{kind: atRound, line: p.number(0)}
	default:
		if c.to, err = p.address(); err != nil {
			return err
		}
	}
	if c.to == nil {
		return errors.New("missing address after the comma")
	}
	if c.from.kind == atLine && c.from.line == 0 && c.to.kind != atMatch {
		return errors.New("line 0 is only valid before a pattern address")
	}
	return nil
}

func (p *parser) address() (*address, error) {
	if p.src == "" {
		return nil, nil
	}
	if first := p.number(-1); first >= 0 {
		if p.take('~') {
			return &address{kind: atStep, line: first, step: p.number(0)}, nil
		}
		return &address{kind: atLine, line: first}, nil
	}
	if p.take('$') {
		return &address{kind: atLast}, nil
	}
	if p.src[0] != '/' && !p.take('\\') {
		return nil, nil
	}
	delim, size := utf8.DecodeRuneInString(p.src)
	p.src = p.src[size:]
	pattern, err := p.delimited(delim, true, "an address")
	if err != nil {
		return nil, err
	}
	var flags posixre.Flags
	for {
		switch {
		case p.take('I'):
			flags |= posixre.FoldCase
		case p.take('M'):
			flags |= posixre.Multiline
		default:
			re, err := p.regexp(pattern, flags)
			return &address{kind: atMatch, re: re}, err
		}
	}
}

// selected tells whether the command at index i is for the current line.
func (m *Machine) selected(i int) bool {
	c := &m.script.commands[i]
	switch {
	case c.from == nil:
		return !c.not
	case c.to == nil:
		return m.at(c.from) != c.not
	}
	return m.within(c, &m.ranges[i]) != c.not
}

func (m *Machine) at(a *address) bool {
	switch a.kind {
	case atLine:
		return m.line == a.line
	case atStep:
		return m.line == a.line || a.step > 0 && m.line >= a.line && (m.line-a.line)%a.step == 0
	case atLast:
		return m.last()
	}
	return m.regexp(a.re).Match(m.space)
}

// A span is the state of a command's range of lines.
type span struct {
	open  bool
	begun bool
	end   int // its last line, when that is known
}

func (m *Machine) within(c *command, s *span) bool {
	fromZero := c.from.kind == atLine && c.from.line == 0 && m.line == 1 && !s.open && s.end == 0
	if !s.open && !fromZero {
		// A range also opens after its first line, if that never reached this command.
		late := c.from.kind == atLine && !s.begun && m.line > c.from.line && (c.to.kind != atLine || m.line <= c.to.line)
		if !late && !m.at(c.from) {
			return false
		}
		s.begun = true
		switch c.to.kind {
		case atLine:
			s.end = c.to.line
		case atPlus:
			s.end = m.line + c.to.line
		case atRound:
			s.end = m.line
			if n := c.to.line; n > 0 {
				s.end = m.line + n - m.line%n
			}
		case atLast:
			s.open = !m.last()
			return true
		default:
			s.open = true
			return true
		}
		s.open = s.end > m.line
		return true
	}
	s.open, s.begun = true, true
	switch c.to.kind {
	case atLine, atPlus, atRound:
		s.open = m.line < s.end
		return m.line <= s.end
	}
	if m.at(c.to) {
		s.open, s.end = false, m.line
	}
	return true
}
