package editor

import (
	"strings"
	"unicode"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// A span says what of the text between the cursor and where a motion leads belongs to an
// operator such as d.
type span uint8

const (
	exclusive span = iota // up to the place
	inclusive             // the character there too
	wholeLines
)

// motion carries out the motion that begins with a key. ok is false when the key is none
// or there is nowhere to go.
func (e *Editor) motion(k terminal.Key, count int) (to place, s span, ok bool) {
	to = place{e.row, e.col}
	some := max(count, 1)
	if k.Name != terminal.Rune {
		letter := map[terminal.Name]rune{
			terminal.Up: 'k', terminal.Down: 'j', terminal.Left: 'h', terminal.Right: 'l', terminal.Home: '0', terminal.End: '$',
			terminal.PageUp: terminal.Ctrl('b'), terminal.PageDown: terminal.Ctrl('f'),
		}[k.Name]
		k = terminal.Key{Name: terminal.Rune, Rune: letter}
	}
	if k.Alt {
		return to, s, false
	}
	if to, s, ok = e.lineMotion(k.Rune, count); ok {
		return to, s, true
	}
	to = place{e.row, e.col}
	switch k.Rune {
	case 'h', terminal.Backspace:
		for ; some > 0 && to.col > 0; some-- {
			to = e.previous(to)
		}
		return to, exclusive, to.col != e.col
	case 'l', ' ':
		for ; some > 0 && to.col < len(e.line()); some-- {
			to = e.next(to)
		}
		return to, exclusive, to.col != e.col
	case '0':
		return place{e.row, 0}, exclusive, true
	case '^', '_':
		return place{e.row, indent(e.line())}, exclusive, true
	case '|':
		return place{e.row, e.byteAt(e.row, some-1)}, exclusive, true
	case '$':
		row := min(e.row+some-1, e.lines.count()-1)
		e.want = -1
		return place{row, len(e.lines.at(row))}, exclusive, true
	case 'w', 'W', 'b', 'B', 'e', 'E':
		for range some {
			to = e.word(to, unicode.ToLower(k.Rune), unicode.IsUpper(k.Rune))
		}
		if unicode.ToLower(k.Rune) == 'e' {
			return to, inclusive, true
		}
		return to, exclusive, true
	case 'f', 'F', 't', 'T':
		e.find.kind, e.find.what = k.Rune, e.key().Rune
		return e.findCharacter(e.find.kind, some)
	case ';':
		return e.findCharacter(e.find.kind, some)
	case ',':
		return e.findCharacter(opposite(e.find.kind), some)
	case '%':
		return e.partner()
	case '{', '}':
		return e.paragraph(k.Rune == '}', some), exclusive, true
	case '/', '?':
		pattern, typed := e.commandLine(k.Rune, "")
		if !typed || !e.setSearch(pattern, k.Rune == '?') {
			return to, s, false
		}
		return e.searchFor(e.backwards, some)
	case 'n', 'N':
		return e.searchFor(e.backwards != (k.Rune == 'N'), some)
	case '*', '#':
		word := e.wordHere()
		if word == "" || !e.setSearch(`\<`+word+`\>`, k.Rune == '#') {
			return to, s, false
		}
		return e.searchFor(e.backwards, some)
	case '`', '\'':
		mark, known := e.marks[e.key().Rune]
		if !known || mark.row >= e.lines.count() {
			e.message = "mark not set"
			return to, s, false
		}
		if k.Rune == '\'' {
			return place{mark.row, indent(e.lines.at(mark.row))}, wholeLines, true
		}
		return mark, exclusive, true
	}
	return to, s, false
}

// lineMotion has those that lead to a line.
func (e *Editor) lineMotion(r rune, count int) (to place, s span, ok bool) {
	some, last := max(count, 1), e.lines.count()-1
	row := e.row
	switch r {
	case 'j', terminal.Ctrl('n'), terminal.Ctrl('j'), '+', terminal.Enter:
		row += some
	case 'k', terminal.Ctrl('p'), '-':
		row -= some
	case 'G':
		if row = last; count > 0 {
			row = min(count-1, last)
		}
	case 'g':
		switch e.key().Rune {
		case 'g':
			row = min(some-1, last)
		case '_':
			return place{e.row, max(len(strings.TrimRight(e.line(), " \t"))-1, 0)}, inclusive, true
		default:
			return to, s, false
		}
	case 'H':
		row = min(e.top+some-1, last)
	case 'L':
		row = max(e.bottom()-some+1, 0)
	case 'M':
		row = (e.top + e.bottom()) / 2
	case terminal.Ctrl('f'):
		row = min(row+some*(e.height-2), last)
	case terminal.Ctrl('b'):
		row = max(row-some*(e.height-2), 0)
	case terminal.Ctrl('d'):
		row = min(row+max(count, e.height/2), last)
	case terminal.Ctrl('u'):
		row = max(row-max(count, e.height/2), 0)
	default:
		return to, s, false
	}
	if row < 0 || row > last {
		return to, s, false
	}
	switch r {
	case 'j', 'k', terminal.Ctrl('n'), terminal.Ctrl('p'), terminal.Ctrl('j'):
		return place{row, e.byteAt(row, e.want)}, wholeLines, true
	}
	return place{row, indent(e.lines.at(row))}, wholeLines, true
}

func indent(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }

func opposite(kind rune) rune {
	if unicode.IsUpper(kind) {
		return unicode.ToLower(kind)
	}
	return unicode.ToUpper(kind)
}

// findCharacter is f, t, F and T, within the line.
func (e *Editor) findCharacter(kind rune, count int) (place, span, bool) {
	here := place{e.row, e.col}
	to := here
	forwards := unicode.IsLower(kind)
	for range count {
		for {
			if forwards && e.runeAt(to) != '\n' {
				to = e.next(to)
			} else if !forwards && to.col > 0 {
				to = e.previous(to)
			} else {
				return here, exclusive, false
			}
			if e.runeAt(to) == '\n' {
				return here, exclusive, false
			}
			if e.runeAt(to) == e.find.what {
				break
			}
		}
	}
	switch kind {
	case 't':
		to = e.previous(to)
	case 'T':
		to = e.next(to)
	}
	if forwards {
		return to, inclusive, true
	}
	return to, exclusive, true
}

// class tells blanks, words and the rest apart. For W, B and E there are only blanks and
// the rest.
func class(r rune, big bool) int {
	switch {
	case unicode.IsSpace(r):
		return 0
	case big || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
		return 1
	}
	return 2
}

// step goes one character on or back, over the ends of lines. ok is false at the ends of
// the text.
func (e *Editor) step(p place, forwards bool) (place, bool) {
	switch {
	case forwards && p.col < len(e.lines.at(p.row)):
		return e.next(p), true
	case forwards && p.row+1 < e.lines.count():
		return place{p.row + 1, 0}, true
	case !forwards && p.col > 0:
		return e.previous(p), true
	case !forwards && p.row > 0:
		return place{p.row - 1, len(e.lines.at(p.row - 1))}, true
	}
	return p, false
}

// word is w, b and e.
func (e *Editor) word(p place, kind rune, big bool) place {
	is := func(p place) int { return class(e.runeAt(p), big) }
	empty := func(p place) bool { return e.lines.at(p.row) == "" } // an empty line is a word
	ok := true
	switch kind {
	case 'w':
		for start := is(p); ok && start != 0 && is(p) == start; {
			p, ok = e.step(p, true)
		}
		for first := true; ok && is(p) == 0 && (first || !empty(p)); first = false {
			p, ok = e.step(p, true)
		}
	case 'e':
		p, ok = e.step(p, true)
		for ok && is(p) == 0 {
			p, ok = e.step(p, true)
		}
		for start := is(p); ok; {
			next, more := e.step(p, true)
			if !more || is(next) != start {
				break
			}
			p = next
		}
	case 'b':
		p, ok = e.step(p, false)
		for ok && is(p) == 0 && !empty(p) {
			p, ok = e.step(p, false)
		}
		for start := is(p); ok && start != 0; {
			back, more := e.step(p, false)
			if !more || is(back) != start {
				break
			}
			p = back
		}
	}
	return p
}

func (e *Editor) wordHere() string {
	from, to := e.object('w', true)
	if to == from || class(e.runeAt(from), false) != 1 {
		return ""
	}
	return e.lines.at(from.row)[from.col:to.col]
}

const brackets = "()[]{}<>"

// partner is %: the bracket that belongs to the next one on the line.
func (e *Editor) partner() (place, span, bool) {
	p := place{e.row, e.col}
	i := -1
	for ; p.col < len(e.line()); p = e.next(p) {
		if i = strings.IndexRune(brackets[:6], e.runeAt(p)); i >= 0 {
			break
		}
	}
	if i < 0 {
		return p, inclusive, false
	}
	to, ok := e.closing(p, rune(brackets[i]), rune(brackets[i^1]), i%2 == 0)
	return to, inclusive, ok
}

// closing goes from a bracket to its partner.
func (e *Editor) closing(p place, own, other rune, forwards bool) (place, bool) {
	for depth, ok := 0, true; ok; p, ok = e.step(p, forwards) {
		switch e.runeAt(p) {
		case own:
			depth++
		case other:
			if depth--; depth == 0 {
				return p, true
			}
		}
	}
	return p, false
}

func (e *Editor) paragraph(forwards bool, count int) place {
	row, by := e.row, -1
	if forwards {
		by = 1
	}
	for range count {
		for row += by; row > 0 && row < e.lines.count()-1 && (e.lines.at(row) != "" || e.lines.at(row-by) == ""); row += by {
		}
		row = min(max(row, 0), e.lines.count()-1)
	}
	if forwards && row == e.lines.count()-1 {
		return place{row, len(e.lines.at(row))}
	}
	return place{row, 0}
}

// object returns the text that iw, aw, i", a( and their like mean.
func (e *Editor) object(what rune, inner bool) (from, to place) {
	here := place{e.row, e.col}
	from, to = here, here
	switch what {
	case 'w', 'W':
		kind := class(e.runeAt(here), what == 'W')
		for from.col > 0 && class(e.runeAt(e.previous(from)), what == 'W') == kind {
			from = e.previous(from)
		}
		for to.col < len(e.line()) && class(e.runeAt(to), what == 'W') == kind {
			to = e.next(to)
		}
		for !inner && to.col < len(e.line()) && class(e.runeAt(to), false) == 0 {
			to = e.next(to)
		}
		return from, to
	case '"', '\'', '`':
		line := e.line()
		start := -1 // the last opening quote before the cursor, or the first after it
		for i, open := 0, true; i < len(line); i++ {
			if line[i] != byte(what) {
				continue
			}
			if open && (start < 0 || i <= e.col) {
				start = i
			}
			open = !open
		}
		if start < 0 {
			return here, here
		}
		length := strings.IndexByte(line[start+1:], byte(what))
		if length < 0 {
			return here, here
		}
		if inner {
			return place{e.row, start + 1}, place{e.row, start + 1 + length}
		}
		return place{e.row, start}, place{e.row, start + length + 2}
	}
	if bracket, ok := map[rune]rune{'b': '(', 'B': '{'}[what]; ok {
		what = bracket
	}
	i := strings.IndexRune(brackets, what)
	if i < 0 {
		return here, here
	}
	open, close := rune(brackets[i&^1]), rune(brackets[i|1])
	depth := 0
	for p, ok := here, true; ok; p, ok = e.step(p, false) {
		r := e.runeAt(p)
		if r == close && p != here {
			depth++
		}
		if r == open {
			if depth--; depth < 0 {
				end, ok := e.closing(p, open, close, true)
				if !ok {
					return here, here
				}
				if inner {
					return e.next(p), end
				}
				return p, e.next(end)
			}
		}
	}
	return here, here
}
