// Package lineedit is the line editor of the shell: keys in, what to print out. It does
// no input or output by itself; applets/shell/sh connects it to a terminal. It knows the keys of
// Emacs, which readline made everybody's.
//
// peterh/liner was tried first. It reads beyond the line, so that what is typed ahead never
// reaches the next program, gives up on a serial line, which has no size, and takes pasted
// lines for commands.
package lineedit

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// An Outcome says whether the line is still being edited.
type Outcome uint8

const (
	Editing     Outcome = iota
	Accepted            // Enter: Line is what was typed
	Interrupted         // Ctrl-C
	Ended               // Ctrl-D on an empty line, or no terminal any more
)

// An Editor edits one line after the other.
type Editor struct {
	History []string // oldest first

	// Complete returns what the word before the byte at may become, and where that word
	// begins. It may be nil.
	Complete func(line string, at int) (from int, words []string)

	prompt  string
	columns int
	text    []rune
	at      int // where the cursor is in text
	row     int // the cursor's row on the screen, counted from the prompt's first

	past    int    // the place in History; its length is the new line
	draft   []rune // the new line, while an old one is shown
	killed  []rune
	pasting bool
	tabs    int // presses of Tab in a row
	search  *search
}

// Start begins a line and returns what to print.
func (e *Editor) Start(prompt string, columns int) string {
	*e = Editor{History: e.History, Complete: e.Complete, killed: e.killed, prompt: prompt, columns: columns, past: len(e.History)}
	return e.draw()
}

// Line is the text so far.
func (e *Editor) Line() string { return string(e.text) }

// Resize tells the terminal's new width.
func (e *Editor) Resize(columns int) string {
	e.columns = columns
	return e.draw()
}

// Press takes a key and returns what to print.
func (e *Editor) Press(k terminal.Key) (string, Outcome) {
	if k.Is('\t') && !e.pasting {
		e.tabs++
		return e.complete(), Editing
	}
	e.tabs = 0
	if e.search != nil {
		if out, taken := e.searchKey(k); taken {
			return out, Editing
		}
	}
	switch k.Name {
	case terminal.Rune:
		return e.character(k)
	case terminal.Closed:
		return "", Ended
	case terminal.PasteBegin, terminal.PasteEnd:
		e.pasting = k.Name == terminal.PasteBegin
		return "", Editing
	case terminal.Left:
		e.move(-1, k.Ctrl || k.Alt)
	case terminal.Right:
		e.move(1, k.Ctrl || k.Alt)
	case terminal.Up:
		e.recall(e.past - 1)
	case terminal.Down:
		e.recall(e.past + 1)
	case terminal.Home:
		e.at = 0
	case terminal.End:
		e.at = len(e.text)
	case terminal.Delete:
		e.remove(e.at, e.at+1)
	default:
		return "", Editing
	}
	return e.draw(), Editing
}

func (e *Editor) character(k terminal.Key) (string, Outcome) {
	switch {
	case e.pasting && k.Rune == terminal.Enter:
		return e.insert('\n'), Editing
	case e.pasting && k.Rune == '\t':
		return e.insert('\t'), Editing
	case k.Alt:
		e.altKey(k.Rune)
		return e.draw(), Editing
	case k.Rune >= ' ' && k.Rune != terminal.Backspace:
		return e.insert(k.Rune), Editing
	}
	switch k.Rune {
	case terminal.Enter:
		return e.toEnd() + "\n", Accepted
	case terminal.Ctrl('c'):
		return e.toEnd() + "^C\n", Interrupted
	case terminal.Ctrl('d'):
		if len(e.text) == 0 {
			return "\n", Ended
		}
		e.remove(e.at, e.at+1)
	case terminal.Backspace:
		e.remove(e.at-1, e.at)
	case terminal.Ctrl('a'):
		e.at = 0
	case terminal.Ctrl('e'):
		e.at = len(e.text)
	case terminal.Ctrl('b'):
		e.move(-1, false)
	case terminal.Ctrl('f'):
		e.move(1, false)
	case terminal.Ctrl('p'):
		e.recall(e.past - 1)
	case terminal.Ctrl('n'):
		e.recall(e.past + 1)
	case terminal.Ctrl('k'):
		e.kill(e.at, len(e.text))
	case terminal.Ctrl('u'):
		e.kill(0, e.at)
	case terminal.Ctrl('w'):
		e.kill(e.wordStart(unicode.IsSpace), e.at)
	case terminal.Ctrl('y'):
		e.text = slices.Insert(e.text, e.at, e.killed...)
		e.at += len(e.killed)
	case terminal.Ctrl('t'):
		if i := min(e.at, len(e.text)-1); i > 0 {
			e.text[i-1], e.text[i] = e.text[i], e.text[i-1]
			e.at = i + 1
		}
	case terminal.Ctrl('l'):
		e.row = 0
		return "\x1b[H\x1b[J" + e.draw(), Editing
	case terminal.Ctrl('r'):
		e.search = &search{from: len(e.History)}
	}
	return e.draw(), Editing
}

// toEnd moves the cursor after the text, where what follows is printed.
func (e *Editor) toEnd() string {
	if e.at == len(e.text) {
		return ""
	}
	e.at = len(e.text)
	return e.draw()
}

func (e *Editor) altKey(r rune) {
	switch r {
	case 'b':
		e.move(-1, true)
	case 'f':
		e.move(1, true)
	case 'd':
		e.kill(e.at, e.wordEnd())
	case terminal.Backspace:
		e.kill(e.wordStart(notInWord), e.at)
	case '.', '_': // the last word of the line before
		if len(e.History) > 0 {
			if words := strings.Fields(e.History[len(e.History)-1]); len(words) > 0 {
				e.text = slices.Insert(e.text, e.at, []rune(words[len(words)-1])...)
				e.at += len([]rune(words[len(words)-1]))
			}
		}
	}
}

func notInWord(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }

// wordStart is where the word before the cursor begins.
func (e *Editor) wordStart(apart func(rune) bool) int {
	i := e.at
	for i > 0 && apart(e.text[i-1]) {
		i--
	}
	for i > 0 && !apart(e.text[i-1]) {
		i--
	}
	return i
}

func (e *Editor) wordEnd() int {
	i := e.at
	for i < len(e.text) && notInWord(e.text[i]) {
		i++
	}
	for i < len(e.text) && !notInWord(e.text[i]) {
		i++
	}
	return i
}

func (e *Editor) move(by int, words bool) {
	switch {
	case !words:
		e.at = min(max(e.at+by, 0), len(e.text))
	case by < 0:
		e.at = e.wordStart(notInWord)
	default:
		e.at = e.wordEnd()
	}
}

// insert adds a character. At the end of a line that needs no more than the character
// itself, which matters on a slow console.
func (e *Editor) insert(r rune) string {
	e.text = slices.Insert(e.text, e.at, r)
	e.at++
	_, column := e.place(e.at)
	if e.search == nil && e.at == len(e.text) && r >= ' ' && terminal.Width(r) == 1 && column > 1 {
		return string(r)
	}
	return e.draw()
}

func (e *Editor) remove(from, to int) {
	from, to = max(from, 0), min(to, len(e.text))
	if from < to {
		e.text = slices.Delete(e.text, from, to)
		e.at = from
	}
}

func (e *Editor) kill(from, to int) {
	e.killed = slices.Clone(e.text[from:to])
	e.remove(from, to)
}

// recall shows another line of the history.
func (e *Editor) recall(i int) {
	if i < 0 || i > len(e.History) || i == e.past {
		return
	}
	if e.past == len(e.History) {
		e.draft = e.text
	}
	e.past = i
	if i == len(e.History) {
		e.text = e.draft
	} else {
		e.text = []rune(e.History[i])
	}
	e.at = len(e.text)
}

// place returns where the character i of the text is on the screen, from the beginning
// of the prompt. The character after a full row is on the next one.
func (e *Editor) place(i int) (row, column int) {
	inSequence := false
	for _, r := range e.shownPrompt() + string(e.text[:i]) {
		switch {
		case inSequence:
			inSequence = !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z')
			continue
		case r == '\x1b':
			inSequence = true
			continue
		case r == '\n':
			row, column = row+1, 0
			continue
		}
		width := terminal.Columns(terminal.Text(r, column, 8))
		if column+width > e.columns {
			row, column = row+1, 0
		}
		if column += width; column >= e.columns {
			row, column = row+1, 0
		}
	}
	return row, column
}

func (e *Editor) shownPrompt() string {
	if e.search != nil {
		return fmt.Sprintf("(search)`%s': ", string(e.search.typed))
	}
	return e.prompt
}

// draw prints the prompt and the text over what is there.
func (e *Editor) draw() string {
	var out strings.Builder
	if e.row > 0 {
		fmt.Fprintf(&out, "\x1b[%dA", e.row)
	}
	out.WriteString("\r\x1b[J" + e.shownPrompt())
	for i, r := range e.text {
		if r == '\n' {
			out.WriteByte('\n')
			continue
		}
		_, column := e.place(i)
		out.WriteString(terminal.Text(r, column, 8))
	}
	endRow, endColumn := e.place(len(e.text))
	if endColumn == 0 && endRow > 0 && (len(e.text) == 0 || e.text[len(e.text)-1] != '\n') {
		out.WriteString("\r\n") // the terminal is still at the end of the full row
	}
	row, column := e.place(e.at)
	if up := endRow - row; up > 0 {
		fmt.Fprintf(&out, "\x1b[%dA", up)
	}
	if row != endRow || column != endColumn {
		out.WriteByte('\r')
		if column > 0 {
			fmt.Fprintf(&out, "\x1b[%dC", column)
		}
	}
	e.row = row
	return out.String()
}
