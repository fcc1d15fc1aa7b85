package pager

import (
	"fmt"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// An Action is what only the owner of the terminal can do after a key.
type Action uint8

const (
	Stay Action = iota
	Quit
	Redraw // draw everything: something else wrote on the screen
)

// Press takes a key.
func (p *Pager) Press(k terminal.Key) Action {
	p.message = ""
	if p.typing != 0 {
		return p.typedKey(k)
	}
	if k.Name == terminal.Rune && !k.Alt && k.Rune >= '0' && k.Rune <= '9' {
		p.count = min(p.count*10+int(k.Rune-'0'), 1<<30)
		return Stay
	}
	count := p.count
	p.count = 0
	p.Following = false
	if k.Name != terminal.Rune {
		k = runeFor(k)
	}
	if k.Alt {
		if k.Rune == 'u' {
			p.hidden = !p.hidden
		}
		return Stay
	}
	return p.command(k.Rune, count)
}

// runeFor is the letter that does what a named key does.
func runeFor(k terminal.Key) terminal.Key {
	names := map[terminal.Name]rune{
		terminal.Up: 'k', terminal.Down: 'j', terminal.PageUp: 'b', terminal.PageDown: 'f', terminal.Home: 'g', terminal.End: 'G',
		terminal.Left: '(', terminal.Right: ')', terminal.Closed: 'q',
	}
	return terminal.Key{Name: terminal.Rune, Rune: names[k.Name]}
}

func (p *Pager) command(r rune, count int) Action {
	some := max(count, 1)
	page := p.rowsAvailable()
	switch r {
	case 'q', 'Q', terminal.Ctrl('c'):
		if p.help != nil {
			p.help, p.top = nil, p.back
			return Stay
		}
		if r != terminal.Ctrl('c') {
			return Quit
		}
	case 'j', 'e', terminal.Enter, terminal.Ctrl('n'), terminal.Ctrl('e'):
		p.down(some)
	case 'k', 'y', terminal.Ctrl('p'), terminal.Ctrl('y'):
		p.down(-some)
	case ' ', 'f', terminal.Ctrl('f'), terminal.Ctrl('v'):
		p.down(page * some)
	case 'b', terminal.Ctrl('b'):
		p.down(-page * some)
	case 'd', terminal.Ctrl('d'):
		p.down(max(count, page/2))
	case 'u', terminal.Ctrl('u'):
		p.down(-max(count, page/2))
	case 'g', '<':
		p.toLine(some - 1)
	case 'G', '>':
		if count > 0 {
			p.toLine(count - 1)
		} else {
			p.back = p.top
			p.toEnd()
		}
	case '%', 'p':
		p.toLine(p.text().Count() * min(count, 100) / 100)
	case '(':
		p.left = max(p.left-p.columns/2, 0)
	case ')':
		p.left += p.columns / 2
	case '/', '?', ':', '-', 'm', '\'', 'Z':
		p.typing, p.typed, p.count = r, nil, count
	case 'n', 'N':
		for range some {
			p.again(p.backwards != (r == 'N'))
		}
	case 'F':
		p.Following = true
		p.toEnd()
	case 'h', 'H':
		if p.help == nil {
			p.showHelp()
		}
	case '=', terminal.Ctrl('g'):
		p.message = fmt.Sprintf("%s: line %d of %d", p.text().Name, p.top.line+1, p.text().Count())
	case 'r', 'R', terminal.Ctrl('l'):
		return Redraw
	default:
		p.message = "no such command; 'h' lists them"
	}
	return Stay
}

func (p *Pager) toLine(i int) {
	if i == 0 {
		p.jump(place{})
		return
	}
	if _, ok := p.text().Line(i); !ok {
		p.back = p.top
		p.toEnd()
		return
	}
	p.jump(place{line: i})
	if p.atEnd() {
		p.toEnd()
	}
}

// typedKey takes the keys after / ? : - m ' and Z.
func (p *Pager) typedKey(k terminal.Key) Action {
	typing := p.typing
	if k.Name != terminal.Rune || k.Is(terminal.Escape) || k.Is(terminal.Ctrl('c')) {
		if k.Name != terminal.Resized {
			p.typing, p.count = 0, 0
		}
		return Stay
	}
	if typing == '/' || typing == '?' {
		p.searchKey(k.Rune)
		return Stay
	}
	count := max(p.count, 1)
	p.typing, p.count = 0, 0
	switch {
	case typing == ':' && k.Rune == 'n':
		p.open(p.current + count)
	case typing == ':' && k.Rune == 'p':
		p.open(p.current - count)
	case typing == ':' && (k.Rune == 'q' || k.Rune == 'Q'), typing == 'Z' && k.Rune == 'Z':
		return Quit
	case typing == '-':
		p.toggle(k.Rune)
	case typing == 'm':
		p.marks[k.Rune] = p.top
	case typing == '\'' && k.Rune == '\'':
		p.jump(p.back)
	case typing == '\'':
		if to, ok := p.marks[k.Rune]; ok {
			p.jump(to)
		} else {
			p.message = "mark not set"
		}
	default:
		p.message = "no such command; 'h' lists them"
	}
	return Stay
}

func (p *Pager) searchKey(r rune) {
	switch r {
	case terminal.Enter:
		backwards, count := p.typing == '?', max(p.count, 1)
		p.typing, p.count = 0, 0
		p.Find(string(p.typed), backwards)
		for range count - 1 {
			p.again(backwards)
		}
	case terminal.Backspace:
		if len(p.typed) == 0 {
			p.typing = 0
			return
		}
		p.typed = p.typed[:len(p.typed)-1]
	case terminal.Ctrl('u'):
		p.typed = nil
	default:
		if r >= ' ' {
			p.typed = append(p.typed, r)
		}
	}
}

func (p *Pager) toggle(r rune) {
	options := map[rune]struct {
		value *bool
		name  string
	}{
		'S': {&p.Chop, "chop long lines"}, 'N': {&p.Numbers, "number the lines"}, 'R': {&p.Colours, "show colours"},
		'i': {&p.IgnoreCase, "ignore case"}, 'I': {&p.NeverCase, "ignore case, even in patterns with uppercase letters"}, 'M': {&p.Verbose, "show the position"},
	}
	option, ok := options[r]
	if !ok {
		p.message = "no such option; 'h' lists them"
		return
	}
	*option.value = !*option.value
	p.left, p.top.row = 0, 0
	p.message = option.name + map[bool]string{true: ": on", false: ": off"}[*option.value]
}
