package editor

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// normal runs the command that begins with a key.
func (e *Editor) normal(k terminal.Key, count int, register rune) {
	some := max(count, 1)
	if k.Name == terminal.Delete {
		k = terminal.Key{Name: terminal.Rune, Rune: 'x'}
	}
	if k.Name != terminal.Rune || k.Alt {
		e.goTo(k, count)
		return
	}
	switch r := k.Rune; r {
	case 'd', 'c', 'y', '>', '<':
		e.operator(r, count, register)
	case 'x', 'X', 'D', 'C', 's', 'S', 'Y':
		// Each is short for an operator and its motion.
		long := map[rune]string{'x': "dl", 'X': "dh", 'D': "d$", 'C': "c$", 's': "cl", 'S': "cc", 'Y': "yy"}[r]
		e.taken[len(e.taken)-1].Rune = rune(long[0])
		e.queue = append([]terminal.Key{{Name: terminal.Rune, Rune: rune(long[1])}}, e.queue...)
		e.operator(rune(long[0]), count, register)
	case 'i', 'I', 'a', 'A', 'o', 'O', 'R':
		e.insertCommand(r, some)
	case 'v', 'V':
		e.selection(r == 'V')
	case 'r':
		e.replaceCharacters(e.key(), some)
	case '~':
		e.begin()
		e.swapCase(e.ahead(some))
		e.repeatable()
	case 'J':
		e.begin()
		e.join(max(some-1, 1))
		e.repeatable()
	case 'p', 'P':
		e.put(register, r == 'p', some)
	case 'u', terminal.Ctrl('r'):
		e.travel(r == 'u', some)
	case '.':
		e.repeat(count)
	case 'm':
		e.marks[e.key().Rune] = place{e.row, e.col}
	case ':':
		if line, ok := e.commandLine(':', ""); ok {
			e.execute(line)
		}
	case 'Z':
		switch e.key().Rune {
		case 'Z':
			e.execute("x")
		case 'Q':
			e.execute("q!")
		}
	case 'z':
		e.scrollTo(e.key().Rune)
	case terminal.Ctrl('e'):
		e.top = min(e.top+some, e.lines.count()-1)
		e.row = max(e.row, e.top)
	case terminal.Ctrl('y'):
		e.top = max(e.top-some, 0)
		e.row = min(e.row, e.bottom())
	case terminal.Ctrl('g'):
		e.message = e.where()
	case terminal.Ctrl('l'), terminal.Escape:
	default:
		e.goTo(k, count)
	}
}

// goTo moves the cursor.
func (e *Editor) goTo(k terminal.Key, count int) {
	vertical := k.Name == terminal.Up || k.Name == terminal.Down || k.Name == terminal.Rune && strings.ContainsRune("jk$\x0e\x10\x0a", k.Rune) || k.Name == terminal.End
	from := place{e.row, e.col}
	to, _, ok := e.motion(k, count)
	if !ok {
		return
	}
	if to.row != from.row && !vertical {
		e.marks['\''], e.marks['`'] = from, from
	}
	e.row, e.col = to.row, to.col
	e.onCharacter()
	if !vertical {
		e.want = e.columnOf(e.row, e.col)
	}
}

// onCharacter moves the cursor from behind a line's last character onto it.
func (e *Editor) onCharacter() {
	e.keepInText()
	if e.col == len(e.line()) && e.col > 0 {
		e.col = e.previous(place{e.row, e.col}).col
	}
}

// operator is d, c, y, > or <, of which the motion comes next.
func (e *Editor) operator(op rune, count int, register rune) {
	k := e.key()
	more := 0
	for k.Name == terminal.Rune && unicode.IsDigit(k.Rune) && (k.Rune != '0' || more > 0) {
		more = more*10 + int(k.Rune-'0')
		k = e.key()
	}
	if more > 0 {
		count = max(count, 1) * more
	}
	here := place{e.row, e.col}
	from, to, s := here, here, wholeLines
	switch {
	case k.Is(op):
		to.row = min(e.row+max(count, 1)-1, e.lines.count()-1)
	case k.Is('i'), k.Is('a'):
		from, to = e.object(e.key().Rune, k.Rune == 'i')
		if s = exclusive; from == to && op != 'c' {
			return
		}
	default:
		var ok bool
		if op == 'c' && (k.Is('w') || k.Is('W')) && class(e.runeAt(here), false) != 0 {
			// "cw" changes the word and leaves the blanks after it.
			to = e.wordEnd(here, max(count, 1), k.Rune == 'W')
			s = exclusive
			break
		}
		if to, s, ok = e.motion(k, count); !ok && !(op == 'c' && k.Is('l')) {
			return
		}
		if (k.Is('w') || k.Is('W')) && to.row > from.row && op != 'c' && to.col <= indent(e.lines.at(to.row)) {
			to = place{to.row - 1, len(e.lines.at(to.row - 1))} // the last word of a line ends there
		}
	}
	from, to = ordered(from, to)
	switch {
	case s == inclusive && to.col < len(e.lines.at(to.row)):
		to = e.next(to)
	case s == exclusive && to.row > from.row && to.col == 0: // the end of the line before is meant
		to = place{to.row - 1, len(e.lines.at(to.row - 1))}
		if from.col <= indent(e.lines.at(from.row)) {
			s = wholeLines
		}
	}
	e.operate(op, from, to, s == wholeLines, register)
	if op != 'y' && op != 'c' {
		e.repeatable()
	}
}

// wordEnd is the place after a word, for cw.
func (e *Editor) wordEnd(p place, count int, big bool) place {
	for first := true; count > 0; count-- {
		for !first && p.col < len(e.lines.at(p.row)) && class(e.runeAt(p), big) == 0 {
			p = e.next(p)
		}
		for start := class(e.runeAt(p), big); p.col < len(e.lines.at(p.row)) && class(e.runeAt(p), big) == start; {
			p = e.next(p)
		}
		first = false
	}
	return p
}

// operate does an operator's work on the text from one place up to another.
func (e *Editor) operate(op rune, from, to place, lines bool, name rune) {
	e.begin()
	if op == '>' || op == '<' {
		for row := from.row; row <= to.row; row++ {
			if line := e.lines.at(row); op == '<' {
				e.replace(row, 1, outdented(line))
			} else if line != "" {
				e.replace(row, 1, "\t"+line)
			}
		}
		e.row, e.col = from.row, indent(e.lines.at(from.row))
		return
	}
	if lines {
		e.keep(name, register{e.lines.copyOf(from.row, to.row+1), true})
	} else {
		e.keep(name, register{e.between(from, to), false})
	}
	switch {
	case op == 'y':
		e.row = from.row
		if !lines {
			e.col = from.col
		}
		e.onCharacter()
	case lines && op == 'c':
		margin := ""
		if e.options.autoIndent {
			margin = e.lines.at(from.row)[:indent(e.lines.at(from.row))]
		}
		e.replace(from.row, to.row-from.row+1, margin)
		e.row, e.col = from.row, len(margin)
		e.insertMode(1, false)
	case lines:
		e.replace(from.row, to.row-from.row+1)
		e.row = min(from.row, e.lines.count()-1)
		e.col = indent(e.line())
	default:
		e.cut(from, to)
		if op == 'c' {
			e.insertMode(1, false)
		} else {
			e.onCharacter()
		}
	}
}

func outdented(line string) string {
	if rest, ok := strings.CutPrefix(line, "\t"); ok {
		return rest
	}
	return line[min(8, len(line)-len(strings.TrimLeft(line, " "))):]
}

// keep puts text into a register; a capital adds to it.
func (e *Editor) keep(name rune, new register) {
	if old := e.registers[unicode.ToLower(name)]; unicode.IsUpper(name) {
		new.text = slices.Concat(old.text, new.text)
		name = unicode.ToLower(name)
	}
	e.registers[name], e.registers['"'] = new, new
}

func (e *Editor) put(name rune, after bool, count int) {
	r := e.registers[unicode.ToLower(name)]
	if len(r.text) == 0 {
		e.message = "there is nothing to put"
		return
	}
	e.begin()
	if r.lines {
		text := slices.Repeat(r.text, count)
		row := e.row
		if after {
			row++
		}
		e.replace(row, 0, text...)
		e.row, e.col = row, indent(text[0])
	} else {
		at := place{e.row, e.col}
		if after && e.line() != "" {
			at = e.next(at)
		}
		end := e.insertTimes(at, r.text, count)
		if e.row, e.col = at.row, at.col; len(r.text) == 1 {
			e.col = e.previous(end).col
		}
	}
	e.onCharacter()
	e.repeatable()
}

func (e *Editor) travel(back bool, count int) {
	for range count {
		if back && !e.undo() || !back && !e.redo() {
			e.message = map[bool]string{true: "there is nothing to undo", false: "there is nothing to redo"}[back]
			break
		}
	}
	e.onCharacter()
}

func (e *Editor) replaceCharacters(k terminal.Key, count int) {
	if k.Name != terminal.Rune || k.Rune == terminal.Escape || utf8.RuneCountInString(e.line()[e.col:]) < count {
		return
	}
	e.begin()
	end := e.ahead(count)
	from := place{e.row, e.col}
	e.cut(from, end)
	if k.Rune == terminal.Enter {
		e.insert(from, []string{"", ""})
		e.row, e.col = from.row+1, 0
	} else {
		end = e.insert(from, []string{strings.Repeat(string(k.Rune), count)})
		e.col = e.previous(end).col
	}
	e.repeatable()
}

// ahead is the place count characters after the cursor, or the end of its line.
func (e *Editor) ahead(count int) place {
	end := place{e.row, e.col}
	for ; count > 0 && end.col < len(e.line()); count-- {
		end = e.next(end)
	}
	return end
}

// swapCase works from the cursor up to a place on its line.
func (e *Editor) swapCase(end place) {
	here := place{e.row, e.col}
	if here == end {
		return
	}
	swapped := strings.Map(opposite, e.line()[here.col:end.col])
	e.cut(here, end)
	e.col = e.insert(here, []string{swapped}).col
	e.onCharacter()
}

// join appends up to count lines to that of the cursor.
func (e *Editor) join(count int) {
	count = min(count, e.lines.count()-1-e.row)
	if count == 0 {
		return
	}
	line := []byte(e.line())
	at := 0
	for i := range count {
		next := strings.TrimLeft(e.lines.at(e.row+1+i), " \t")
		at = len(line)
		if at > 0 && next != "" && line[at-1] != ' ' && next[0] != ')' {
			line = append(line, ' ')
		}
		line = append(line, next...)
	}
	e.replace(e.row, 1+count, string(line))
	e.col = at
	e.onCharacter()
}

// selection is v and V: motions move its end, an operator ends it.
func (e *Editor) selection(lines bool) {
	start := place{e.row, e.col}
	e.from, e.wholeLines = &start, lines
	defer func() { e.from, e.mode = nil, "" }()
	for {
		e.mode = map[bool]string{true: "-- VISUAL LINE --", false: "-- VISUAL --"}[e.wholeLines]
		k := e.key()
		count := 0
		for k.Name == terminal.Rune && unicode.IsDigit(k.Rune) && (k.Rune != '0' || count > 0) {
			count = count*10 + int(k.Rune-'0')
			k = e.key()
		}
		switch {
		case k.Is(terminal.Escape), k.Is('v') && !e.wholeLines, k.Is('V') && e.wholeLines:
			return
		case k.Is('v'), k.Is('V'):
			e.wholeLines = k.Is('V')
		case k.Is('o'):
			start.row, start.col, e.row, e.col = e.row, e.col, start.row, start.col
		case k.Is('i'), k.Is('a'):
			from, to := e.object(e.key().Rune, k.Rune == 'i')
			if from != to {
				start = from
				e.row, e.col = to.row, e.previous(to).col
			}
		case k.Is(':'):
			e.marks['<'], e.marks['>'] = ordered(start, place{e.row, e.col})
			e.from = nil
			if line, ok := e.commandLine(':', "'<,'>"); ok {
				e.execute(line)
			}
			return
		case k.Name == terminal.Rune && strings.ContainsRune("dxycs><~J", k.Rune):
			from, to := ordered(start, place{e.row, e.col})
			e.from = nil
			e.selected(k.Rune, from, to)
			return
		default:
			e.goTo(k, count)
		}
	}
}

func ordered(a, b place) (place, place) {
	if b.row < a.row || b.row == a.row && b.col < a.col {
		return b, a
	}
	return a, b
}

func (e *Editor) selected(op rune, from, to place) {
	if to.col < len(e.lines.at(to.row)) {
		to = e.next(to)
	}
	switch op {
	case 'J':
		e.begin()
		e.row = from.row
		e.join(max(to.row-from.row, 1))
	case '~':
		e.begin()
		for row := from.row; row <= to.row; row++ {
			end := place{row, len(e.lines.at(row))}
			e.row, e.col = row, 0
			if row == from.row && !e.wholeLines {
				e.col = from.col
			}
			if row == to.row && !e.wholeLines {
				end = to
			}
			e.swapCase(end)
		}
		e.row, e.col = from.row, from.col
	default:
		op = cmp.Or(map[rune]rune{'x': 'd', 's': 'c'}[op], op)
		e.operate(op, from, to, e.wholeLines || op == '>' || op == '<', '"')
	}
}
