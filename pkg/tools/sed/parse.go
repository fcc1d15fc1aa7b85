package sed

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// Parse reads a script. An error names the line and what stands there.
func Parse(text string, options Options) (*Script, error) {
	p := &parser{src: text, labels: map[string]int{}, script: &Script{options: options}}
	p.script.quiet = strings.HasPrefix(text, "#n\n") || text == "#n"
	if err := p.all(); err != nil {
		line := 1 + strings.Count(text[:len(text)-len(p.src)], "\n")
		return nil, fmt.Errorf("cannot parse the script, line %d: %w", line, err)
	}
	return p.script, nil
}

type parser struct {
	src    string // what is left
	script *Script
	labels map[string]int
	blocks []int // commands { that are open
}

func (p *parser) all() error {
	for {
		p.src = strings.TrimLeft(p.src, " \t\n;")
		if p.src == "" {
			break
		}
		if err := p.command(); err != nil {
			return err
		}
	}
	if len(p.blocks) > 0 {
		return errors.New("{ is not closed")
	}
	for i := range p.script.commands {
		c := &p.script.commands[i]
		if strings.IndexByte("btT", c.name) < 0 {
			continue
		}
		target, ok := p.labels[c.text]
		if c.text == "" {
			target, ok = len(p.script.commands), true
		}
		if !ok {
			return fmt.Errorf("%c jumps to the undefined label %s", c.name, c.text)
		}
		c.target = target
	}
	return nil
}

func (p *parser) command() error {
	c := command{number: -1}
	if err := p.addresses(&c); err != nil {
		return err
	}
	p.blank()
	for p.take('!') {
		c.not = true
		p.blank()
	}
	if p.src == "" {
		return errors.New("missing command after the address")
	}
	c.name = p.src[0]
	p.src = p.src[1:]
	switch c.name {
	case '#', ':', '}':
		if c.from != nil {
			return fmt.Errorf("%c takes no address", c.name)
		}
	}
	if err := p.arguments(&c); err != nil {
		return err
	}
	switch c.name {
	case '#', ':', '}', 'v':
	default:
		p.script.commands = append(p.script.commands, c)
	}
	return nil
}

// arguments reads what follows the name of a command.
func (p *parser) arguments(c *command) (err error) {
	switch c.name {
	case '{':
		p.blocks = append(p.blocks, len(p.script.commands))
		return nil
	case '}':
		if len(p.blocks) == 0 {
			return errors.New("unmatched }")
		}
		last := len(p.blocks) - 1
		p.script.commands[p.blocks[last]].target = len(p.script.commands)
		p.blocks = p.blocks[:last]
	case '#':
		p.line()
		return nil
	case ':':
		label := strings.TrimSpace(p.word(";\n"))
		if label == "" {
			return errors.New("missing label after :")
		}
		p.labels[label] = len(p.script.commands)
		return nil
	case 'a', 'c', 'i':
		c.text, err = p.text()
		return err
	case 'b', 't', 'T':
		p.blank()
		c.text = p.word("; \t\n}")
	case 'r', 'R', 'w', 'W':
		if c.text = strings.TrimLeft(p.line(), " \t"); c.text == "" {
			return fmt.Errorf("missing file name after %c", c.name)
		}
		return nil
	case 'q', 'Q', 'l', 'L':
		p.blank()
		c.number = p.number(-1)
	case 's':
		if c.sub, err = p.substitution(); err != nil {
			return err
		}
	case 'y':
		if c.letters, err = p.letters(); err != nil {
			return err
		}
	case 'v':
		p.word(";\n")
	case '=', 'd', 'D', 'F', 'g', 'G', 'h', 'H', 'n', 'N', 'p', 'P', 'x', 'z':
	default:
		return fmt.Errorf("unknown command %c", c.name)
	}
	return p.end(c.name)
}

// end checks that nothing else follows a command.
func (p *parser) end(name byte) error {
	p.blank()
	if p.src == "" || strings.IndexByte(";\n#}", p.src[0]) >= 0 {
		return nil
	}
	return fmt.Errorf("extra characters %q after the command %c", p.word(";\n"), name)
}

func (p *parser) blank() { p.src = strings.TrimLeft(p.src, " \t") }

func (p *parser) take(c byte) bool {
	if p.src == "" || p.src[0] != c {
		return false
	}
	p.src = p.src[1:]
	return true
}

// word takes everything up to one of the characters in ends, which stays.
func (p *parser) word(ends string) string {
	i := strings.IndexAny(p.src, ends)
	if i < 0 {
		i = len(p.src)
	}
	word := p.src[:i]
	p.src = p.src[i:]
	return word
}

func (p *parser) line() string { return p.word("\n") }

// number reads digits; without any it is other.
func (p *parser) number(other int) int {
	digits := 0
	for digits < len(p.src) && digits < 9 && p.src[digits] >= '0' && p.src[digits] <= '9' {
		digits++
	}
	n, err := strconv.Atoi(p.src[:digits])
	if err != nil {
		return other
	}
	p.src = p.src[digits:]
	return n
}

// delimited reads up to the next delim without a backslash, and for a pattern outside of
// brackets. A backslash before delim goes away; all others stay for whoever reads the
// text next.
func (p *parser) delimited(delim rune, pattern bool, what string) (string, error) {
	var b strings.Builder
	for i := 0; i < len(p.src); {
		r, size := utf8.DecodeRuneInString(p.src[i:])
		switch {
		case r == delim:
			p.src = p.src[i+size:]
			return b.String(), nil
		case r == '\\' && i+1 < len(p.src):
			next, width := utf8.DecodeRuneInString(p.src[i+1:])
			if next != delim || next == '&' {
				b.WriteByte('\\')
			}
			i += size
			size = width
		case r == '[' && pattern:
			size = bracket(p.src[i:])
		}
		b.WriteString(p.src[i : i+size])
		i += size
	}
	return "", fmt.Errorf("%s has no closing %c", what, delim)
}

// bracket is the length of the bracket expression at the start of text, and 1 where
// none is closed on the line.
func bracket(text string) int {
	i := 1
	if strings.HasPrefix(text[i:], "^") {
		i++
	}
	for first := i; i < len(text) && text[i] != '\n'; i++ {
		if text[i] == ']' && i > first {
			return i + 1
		}
		if text[i] == '[' && i+1 < len(text) && strings.IndexByte(":.=", text[i+1]) >= 0 {
			if end := strings.Index(text[i+2:], text[i+1:i+2]+"]"); end >= 0 {
				i += 2 + end + 1
			}
		}
	}
	return 1
}

// regexp compiles a pattern; an empty one is the last that was used, nil.
func (p *parser) regexp(pattern string, flags posixre.Flags) (*posixre.Regexp, error) {
	if pattern == "" {
		return nil, nil
	}
	if p.script.options.Extended {
		flags |= posixre.Extended
	}
	return posixre.Compile(escapes(pattern), flags)
}
