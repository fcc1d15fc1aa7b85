package editor

import (
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// insertCommand is i, a, o and their like: the cursor goes where the text does.
func (e *Editor) insertCommand(r rune, count int) {
	e.begin()
	margin := ""
	if e.options.autoIndent {
		margin = e.line()[:indent(e.line())]
	}
	switch r {
	case 'I':
		e.col = indent(e.line())
	case 'a':
		if e.line() != "" {
			e.col = e.next(place{e.row, e.col}).col
		}
	case 'A':
		e.col = len(e.line())
	case 'o':
		e.replace(e.row+1, 0, margin)
		e.row, e.col = e.row+1, len(margin)
	case 'O':
		e.replace(e.row, 0, margin)
		e.col = len(margin)
	}
	e.insertMode(count, r == 'R')
}

// insertMode takes text until Escape, and then puts it there count times in all.
func (e *Editor) insertMode(count int, over bool) {
	e.mode = map[bool]string{true: "-- REPLACE --", false: "-- INSERT --"}[over]
	start := place{e.row, e.col}
	e.overwrites = over
	for {
		k := e.key()
		if isPlain(k) {
			e.pending = utf8.AppendRune(e.pending, k.Rune)
			continue
		}
		e.flush()
		if k.Is(terminal.Escape) || k.Is(terminal.Ctrl('c')) {
			break
		}
		if k.Name != terminal.Rune {
			if to, _, ok := e.motion(k, 0); ok && k.Name != terminal.PasteBegin && k.Name != terminal.PasteEnd {
				e.row, e.col = to.row, to.col
				e.begin() // what follows is a change of its own
				start, count = to, 1
			} else if k.Name == terminal.Delete && e.col < len(e.line()) {
				here := place{e.row, e.col}
				e.cut(here, e.next(here))
			}
			continue
		}
		e.typeRune(k.Rune, over)
		start, _ = ordered(start, place{e.row, e.col}) // Backspace goes back beyond it
	}
	e.mode = ""
	if end := (place{e.row, e.col}); count > 1 && (end.row > start.row || end.row == start.row && end.col > start.col) {
		end = e.insertTimes(end, e.between(start, end), count-1)
		e.row, e.col = end.row, end.col
	}
	if e.col > 0 {
		e.col = e.previous(place{e.row, e.col}).col
	}
	e.want = e.columnOf(e.row, e.col)
	e.begin()
	e.repeatable()
}

func isPlain(k terminal.Key) bool {
	return k.Name == terminal.Rune && k.Rune != terminal.Backspace && (k.Rune >= ' ' || k.Rune == '\t')
}

// flush puts the pending text into its line, which a paste would otherwise copy for each character.
func (e *Editor) flush() {
	if len(e.pending) == 0 {
		return
	}
	here := place{e.row, e.col}
	if e.overwrites {
		e.cut(here, e.ahead(utf8.RuneCount(e.pending)))
	}
	e.col = e.insert(here, []string{string(e.pending)}).col
	e.pending = e.pending[:0]
}

// typeRune takes the keys that are not plain.
func (e *Editor) typeRune(r rune, over bool) {
	here := place{e.row, e.col}
	var text []string
	switch r {
	case terminal.Backspace:
		if to, ok := e.step(here, false); ok {
			e.cut(to, here)
		}
		return
	case terminal.Ctrl('w'):
		if to := e.word(here, 'b', false); to.row == here.row {
			e.cut(to, here)
		}
		return
	case terminal.Ctrl('u'):
		e.cut(place{e.row, 0}, here)
		return
	case terminal.Ctrl('v'): // the next key as it is
		text = []string{string(e.key().Rune)}
	case terminal.Enter:
		text = []string{"", ""}
		if e.options.autoIndent {
			text[1] = e.line()[:min(indent(e.line()), e.col)]
		}
	default:
		return
	}
	if over && r != terminal.Enter && e.col < len(e.line()) {
		e.cut(here, e.next(here))
	}
	end := e.insert(here, text)
	e.row, e.col = end.row, end.col
}

// commandLine reads what follows : / or ? up to Enter, beginning with text. ok is false when it was given up.
func (e *Editor) commandLine(kind rune, text string) (string, bool) {
	e.typing = []rune(string(kind) + text)
	defer func() { e.typing = nil }()
	for {
		k := e.key()
		typed := e.typing[1:]
		switch {
		case k.Is(terminal.Enter):
			return string(typed), true
		case k.Is(terminal.Escape), k.Is(terminal.Ctrl('c')), k.Is(terminal.Backspace) && len(typed) == 0:
			return "", false
		case k.Is(terminal.Backspace):
			e.typing = e.typing[:len(typed)]
		case k.Is(terminal.Ctrl('u')):
			e.typing = e.typing[:1]
		case k.Is(terminal.Ctrl('w')):
			rest := strings.TrimRight(string(typed), " ")
			e.typing = []rune(string(kind) + rest[:strings.LastIndexByte(rest, ' ')+1])
		case isPlain(k):
			e.typing = append(e.typing, k.Rune)
		}
	}
}
