package document

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

// Normalize returns text as UTF-8 without a byte order mark, with LF line ends. UTF-16,
// which PowerShell's > writes, is recognised by its mark.
func Normalize(text []byte) []byte {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(text) >= 2 && len(text)%2 == 0 && order.Uint16(text) == 0xfeff {
			units := make([]uint16, len(text)/2)
			for i := range units {
				units[i] = order.Uint16(text[2*i:])
			}
			text = []byte(string(utf16.Decode(units)))
		}
	}
	text = bytes.ReplaceAll(bytes.TrimPrefix(text, []byte("\ufeff")), []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
}

// Parse reads normalized text: JSON if it begins with a brace, else YAML. It returns nil if
// the syntax is wrong or a limit is exceeded.
func Parse(file string, text []byte, report *Report) *Node {
	return (&parser{Report: report, text: text, cursor: Start(file)}).document()
}

// ParseLastWins is Parse for a file that was written for cloud-init, which takes the last value of a repeated key.
func ParseLastWins(file string, text []byte, report *Report) *Node {
	return (&parser{Report: report, text: text, cursor: Start(file), lastWins: true}).document()
}

func (p *parser) document() *Node {
	text := p.text
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && size == 1 {
			p.Errorf(p.advance(i), "invalid UTF-8; save the file in that encoding")
			return nil
		}
		i += size
	}
	parse := p.yaml
	mayBeFlowStyle := p.lastWins && !json.Valid(text) // cloud-init reads every file as YAML
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) && !mayBeFlowStyle {
		parse = p.json
	}
	if root := parse(); !p.stopped {
		return root
	}
	return nil
}

type parser struct {
	*Report
	text        []byte
	offset      int
	cursor      Position // of offset
	nodes, size int
	stopped     bool
	lastWins    bool
}

// advance moves the cursor forward to a byte offset.
func (p *parser) advance(offset int) Position {
	for ; p.offset < min(offset, len(p.text)); p.offset++ {
		if c := p.text[p.offset]; c == '\n' {
			p.cursor.Line, p.cursor.Column = p.cursor.Line+1, 1
		} else if utf8.RuneStart(c) {
			p.cursor.Column++
		}
	}
	return p.cursor
}

func (p *parser) stop(at Position, format string, args ...any) {
	if !p.stopped {
		p.Errorf(at, format, args...)
	}
	p.stopped = true
}

// admit counts a node against the limits.
func (p *parser) admit(at Position, depth, size int) bool {
	p.nodes, p.size = p.nodes+1, p.size+size
	if depth > MaxDepth {
		p.stop(at, "nested deeper than %d levels", MaxDepth)
	} else if p.nodes > MaxNodes || p.size > MaxSize {
		p.stop(at, "more than %d values or %d MiB, with aliases expanded", MaxNodes, MaxSize>>20)
	}
	return !p.stopped
}

// checkLength keeps later stages, which search lists linearly, fast.
func (p *parser) checkLength(n *Node) *Node {
	if len(n.Children) > MaxItems {
		p.stop(n.At, "more than %d entries", MaxItems)
	}
	return n
}

// unique removes and reports repeated keys, then adds the inherited keys that n lacks.
func (p *parser) unique(n *Node, inherited []*Node) {
	seen, own := map[string]*Node{}, n.Children
	n.Children = nil
	for i, child := range append(own, inherited...) {
		if first := seen[child.Name]; first == nil {
			seen[child.Name] = child
			n.Children = append(n.Children, child)
		} else if i < len(own) && p.lastWins {
			p.Warnf(first.At, "has no effect: line %d repeats the key", child.At.Line)
			n.Children[slices.Index(n.Children, first)], seen[child.Name] = child, child
		} else if i < len(own) {
			p.Errorf(child.At, "duplicate key; the first is on line %d", first.At.Line)
		}
	}
}
