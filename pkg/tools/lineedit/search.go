package lineedit

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// A search looks for old lines that hold what was typed since Ctrl-R.
type search struct {
	typed []rune
	from  int // lines before this one come next
}

// searchKey takes the keys of a search. Any other key ends it and then does its own work
// on the line that was found.
func (e *Editor) searchKey(k terminal.Key) (string, bool) {
	s := e.search
	switch {
	case k.Is(terminal.Ctrl('r')):
		e.find(s.from)
	case k.Is(terminal.Backspace) && len(s.typed) > 0:
		s.typed = s.typed[:len(s.typed)-1]
		e.find(len(e.History))
	case k.Is(terminal.Ctrl('g')), k.Is(terminal.Escape), k.Is(terminal.Ctrl('c')):
		if !k.Is(terminal.Escape) {
			e.text, e.at = nil, 0
		}
		e.search = nil
	case k.Name == terminal.Rune && !k.Alt && k.Rune >= ' ' && k.Rune != terminal.Backspace:
		s.typed = append(s.typed, k.Rune)
		e.find(min(s.from+1, len(e.History)))
	default:
		e.search = nil
		return "", false
	}
	return e.draw(), true
}

// find shows the last line before one that holds the typed text. Where there is none, the
// line stays.
func (e *Editor) find(before int) {
	for i := before - 1; i >= 0; i-- {
		if at := strings.Index(e.History[i], string(e.search.typed)); at >= 0 && len(e.search.typed) > 0 {
			e.search.from, e.past = i, i
			e.text = []rune(e.History[i])
			e.at = utf8.RuneCountInString(e.History[i][:at])
			return
		}
	}
}

// complete extends the word before the cursor as far as it is certain. A second Tab lists
// what it may become.
func (e *Editor) complete() string {
	if e.Complete == nil {
		return ""
	}
	line := string(e.text)
	at := len(string(e.text[:e.at]))
	from, words := e.Complete(line, at)
	if len(words) == 0 {
		return "\a"
	}
	word := words[0]
	for _, other := range words[1:] {
		for !strings.HasPrefix(other, word) {
			_, size := utf8.DecodeLastRuneInString(word)
			word = word[:len(word)-size]
		}
	}
	if len(words) == 1 && !strings.HasSuffix(word, "/") {
		word += " "
	}
	if len(word) > at-from || len(words) == 1 {
		e.text = []rune(line[:from] + word + line[at:])
		e.at = utf8.RuneCountInString(line[:from] + word)
		e.tabs = 0
		return e.draw()
	}
	if e.tabs < 2 {
		return "\a"
	}
	return e.list(words)
}

// list prints words in columns below the line, and the line again after them.
func (e *Editor) list(words []string) string {
	const most = 200
	rest := len(words) - most
	words = words[:min(len(words), most)]
	names := make([]string, len(words))
	width := 0
	for i, word := range words {
		slash := strings.LastIndexByte(strings.TrimSuffix(word, "/"), '/')
		names[i] = word[slash+1:]
		width = max(width, terminal.Columns(names[i])+2)
	}
	across := max(e.columns/width, 1)
	down := (len(names) + across - 1) / across
	at := e.at
	e.at = len(e.text)
	var out strings.Builder
	out.WriteString(e.draw() + "\n")
	for row := range down {
		for i := row; i < len(names); i += down {
			out.WriteString(names[i])
			if i+down < len(names) {
				out.WriteString(strings.Repeat(" ", width-terminal.Columns(names[i])))
			}
		}
		out.WriteString("\n")
	}
	if rest > 0 {
		fmt.Fprintf(&out, "... and %d more\n", rest)
	}
	e.at, e.row = at, 0
	return out.String() + e.draw()
}
