package editor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// execute runs a line that was typed after a colon.
func (e *Editor) execute(line string) {
	if err := e.ex(strings.TrimSpace(line)); err != nil {
		e.message = err.Error()
	}
	e.onCharacter()
}

// lineRange is the lines before a command; given is false when there were none.
type lineRange struct {
	first, last int
	given       bool
}

func (e *Editor) ex(line string) error {
	r, line, err := e.lineRange(line)
	if err != nil {
		return err
	}
	name, rest := line, ""
	if i := strings.IndexFunc(line, func(r rune) bool { return !unicode.IsLetter(r) }); i >= 0 {
		name, rest = line[:i], line[i:]
	}
	force := strings.HasPrefix(rest, "!")
	argument := strings.TrimSpace(strings.TrimPrefix(rest, "!"))
	switch name {
	case "":
		if rest != "" {
			return fmt.Errorf("unknown command %q", line)
		}
		if r.given {
			e.marks['\''] = place{e.row, e.col}
			e.row, e.col = r.last, indent(e.lines.at(r.last))
		}
	case "s":
		return e.substitute(r, rest)
	case "g", "v":
		return e.global(r, rest, name == "v" || force)
	case "d", "y":
		e.operate(rune(name[0]), place{row: r.first}, place{row: r.last}, true, '"')
	case "j":
		e.begin()
		e.row = r.first
		e.join(max(r.last-r.first, 1))
	case "w", "write":
		return e.write(argument, force, r)
	case "q", "quit", "qa":
		return e.leave(force)
	case "wq", "x", "xit", "wqa", "xa":
		if name[0] == 'x' && !e.changed() && argument == "" {
			return e.leave(force)
		}
		if err := e.write(argument, force, lineRange{}); err != nil {
			return err
		}
		return e.leave(force)
	case "e", "edit":
		return e.edit(argument, force)
	case "n", "next":
		return e.other(e.current+1, force)
	case "N", "prev", "previous":
		return e.other(e.current-1, force)
	case "r", "read":
		return e.readInto(argument, r)
	case "f", "file":
		if argument != "" {
			e.name, e.existed = argument, false
		}
		e.message = e.where()
	case "set", "se":
		return e.set(argument)
	case "noh", "nohlsearch":
	case "u":
		e.travel(true, 1)
	default:
		return fmt.Errorf("unknown command %q", name)
	}
	return nil
}

// lineRange reads %, N, N,M, and . $ 'a +N -N /pattern/ within them.
func (e *Editor) lineRange(text string) (lineRange, string, error) {
	r := lineRange{first: e.row, last: e.row}
	if rest, ok := strings.CutPrefix(text, "%"); ok {
		return lineRange{0, e.lines.count() - 1, true}, strings.TrimSpace(rest), nil
	}
	for {
		row, rest, ok, err := e.address(text)
		if err != nil {
			return r, "", err
		}
		if ok {
			if !r.given {
				r.first = row
			}
			r.last, r.given = row, true
		}
		text = strings.TrimSpace(rest)
		if !strings.HasPrefix(text, ",") {
			break
		}
		text = strings.TrimSpace(text[1:])
		if !r.given {
			r.first, r.given = e.row, true
		}
		r.last = e.row
	}
	if r.first > r.last {
		r.first, r.last = r.last, r.first
	}
	if r.last >= e.lines.count() || r.first < 0 {
		if r.first == r.last && r.given && text == "" {
			r.first, r.last = min(max(r.last, 0), e.lines.count()-1), min(max(r.last, 0), e.lines.count()-1)
			return r, text, nil
		}
		return r, "", fmt.Errorf("cannot find line %d: there are %d", r.last+1, e.lines.count())
	}
	return r, text, nil
}

func (e *Editor) address(text string) (row int, rest string, ok bool, err error) {
	row = e.row
	digits := func(s string) int {
		return len(s) - len(strings.TrimLeft(s, "0123456789"))
	}
	switch n := digits(text); {
	case n > 0:
		number, _ := strconv.Atoi(text[:n])
		row, text, ok = max(number-1, 0), text[n:], true
	case strings.HasPrefix(text, "."):
		text, ok = text[1:], true
	case strings.HasPrefix(text, "$"):
		row, text, ok = e.lines.count()-1, text[1:], true
	case strings.HasPrefix(text, "'") && len(text) > 1:
		mark, known := e.marks[rune(text[1])]
		if !known {
			return 0, "", false, errors.New("mark not set")
		}
		row, text, ok = mark.row, text[2:], true
	case strings.HasPrefix(text, "/"), strings.HasPrefix(text, "?"):
		pattern, after := delimited(text[1:], text[0])
		if !e.setSearch(pattern, text[0] == '?') {
			return 0, "", false, errors.New(e.message)
		}
		to, _, found := e.searchFor(text[0] == '?', 1)
		if !found {
			return 0, "", false, errors.New(e.message)
		}
		row, text, ok = to.row, after, true
	}
	for len(text) > 0 && (text[0] == '+' || text[0] == '-') {
		n := digits(text[1:])
		by := 1
		if n > 0 {
			by, _ = strconv.Atoi(text[1 : 1+n])
		}
		if text[0] == '-' {
			by = -by
		}
		row, text, ok = row+by, text[1+n:], true
	}
	return row, text, ok, nil
}

// delimited returns the text up to a delimiter that no backslash precedes, and the rest.
func delimited(text string, by byte) (part, rest string) {
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '\\' && i+1 < len(text):
			if text[i+1] != by {
				out.WriteByte('\\')
			}
			i++
			out.WriteByte(text[i])
		case text[i] == by:
			return out.String(), text[i+1:]
		default:
			out.WriteByte(text[i])
		}
	}
	return out.String(), ""
}

func (e *Editor) setSearch(pattern string, backwards bool) bool {
	e.backwards = backwards
	if pattern == "" {
		if e.search == nil {
			e.message = "no previous search pattern"
		}
		return e.search != nil
	}
	search, err := e.compile(pattern, e.options.ignoreCase)
	if err != nil {
		e.message = err.Error()
		return false
	}
	e.search = search
	return true
}

func (e *Editor) compile(pattern string, foldCase bool) (*posixre.Regexp, error) {
	flags := posixre.Flags(0)
	if foldCase {
		flags = posixre.FoldCase
	}
	return posixre.Compile(pattern, flags)
}

// searchFor finds the next match, around the ends of the text.
func (e *Editor) searchFor(backwards bool, count int) (to place, s span, ok bool) {
	to = place{e.row, e.col}
	if e.search == nil {
		e.message = "no previous search pattern"
		return to, exclusive, false
	}
	for range count {
		if to, ok = e.nextMatch(to, backwards); !ok {
			e.message = "pattern not found"
			return to, exclusive, false
		}
	}
	return to, exclusive, true
}

func (e *Editor) nextMatch(from place, backwards bool) (place, bool) {
	n := e.lines.count()
	for i := range n + 1 {
		row := (from.row + i) % n
		if backwards {
			row = (from.row - i + 2*n) % n
		}
		matches := e.search.FindAll([]byte(e.lines.at(row)), -1)
		if backwards {
			slices.Reverse(matches)
		}
		for _, m := range matches {
			before := i == 0 && (!backwards && m[0] <= from.col || backwards && m[0] >= from.col)
			if !before && (m[0] < len(e.lines.at(row)) || m[0] == 0) {
				return place{row, m[0]}, true
			}
		}
	}
	return from, false
}

// substitute is :s/pattern/text/flags.
func (e *Editor) substitute(r lineRange, rest string) error {
	if rest == "" || unicode.IsLetter(rune(rest[0])) || rest[0] == ' ' {
		return errors.New("missing pattern: write :s/old/new/")
	}
	pattern, after := delimited(rest[1:], rest[0])
	text, flags := delimited(after, rest[0])
	for _, flag := range flags {
		if !strings.ContainsRune("giI ", flag) {
			return fmt.Errorf("unknown flag %c: use g or i", flag)
		}
	}
	search := e.search
	if pattern != "" {
		var err error
		if search, err = e.compile(pattern, e.options.ignoreCase || strings.Contains(flags, "i")); err != nil {
			return err
		}
		e.search = search
	}
	if search == nil {
		return errors.New("no previous search pattern")
	}
	most := 1
	if strings.Contains(flags, "g") {
		most = -1
	}
	e.begin()
	changed := 0
	for row := r.first; row <= r.last; row++ {
		line := e.lines.at(row)
		matches := search.FindAll([]byte(line), most)
		if len(matches) == 0 {
			continue
		}
		changed += len(matches)
		var out strings.Builder
		end := 0
		for _, m := range matches {
			out.WriteString(line[end:m[0]])
			out.WriteString(replacement(text, line, m))
			end = m[1]
		}
		new := split(out.String() + line[end:])
		e.replace(row, 1, new...)
		row, r.last = row+len(new)-1, r.last+len(new)-1
		e.row, e.col = row, indent(e.lines.at(row))
	}
	if changed == 0 {
		return errors.New("pattern not found")
	}
	e.message = fmt.Sprintf("%d replaced", changed)
	return nil
}

// replacement fills in & and \1, and makes \n and \r new lines.
func replacement(text, line string, m []int) string {
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		group := -1
		switch c := text[i]; {
		case c == '&':
			group = 0
		case c == '\\' && i+1 < len(text):
			i++
			switch c := text[i]; {
			case c >= '0' && c <= '9':
				group = int(c - '0')
			case c == 'n' || c == 'r':
				out.WriteByte('\n')
			case c == 't':
				out.WriteByte('\t')
			default:
				out.WriteByte(c)
			}
		default:
			out.WriteByte(c)
		}
		if group >= 0 && 2*group+1 < len(m) && m[2*group] >= 0 {
			out.WriteString(line[m[2*group]:m[2*group+1]])
		}
	}
	return out.String()
}

// global is :g/pattern/command and :v, which takes the lines that do not match.
func (e *Editor) global(r lineRange, rest string, without bool) error {
	rest = strings.TrimPrefix(rest, "!")
	if rest == "" {
		return errors.New("missing pattern: write :g/pattern/d")
	}
	if !r.given {
		r.first, r.last = 0, e.lines.count()-1
	}
	pattern, command := delimited(rest[1:], rest[0])
	if !e.setSearch(pattern, false) {
		return errors.New(e.message)
	}
	search := e.search
	count := 0
	for row := r.first; row <= r.last && row < e.lines.count(); row++ {
		if search.Match([]byte(e.lines.at(row))) == without {
			continue
		}
		before := e.lines.count()
		count++
		e.row, e.col = row, 0
		if strings.HasPrefix(command, "d") {
			if before == 1 {
				e.replace(0, 1, "")
				break
			}
			e.replace(row, 1)
		} else if err := e.ex(command); err != nil {
			return err
		}
		added := e.lines.count() - before
		r.last += added
		if !strings.HasPrefix(command, "j") { // the joined line is done, and stays in its row
			row += added
		}
	}
	e.keepInText()
	e.message = lines(count)
	return nil
}

func (e *Editor) set(argument string) error {
	for _, option := range strings.Fields(argument) {
		name, off := strings.CutPrefix(option, "no")
		value := map[string]*bool{
			"number": &e.options.number, "nu": &e.options.number, "ignorecase": &e.options.ignoreCase, "ic": &e.options.ignoreCase,
			"autoindent": &e.options.autoIndent, "ai": &e.options.autoIndent,
		}[name]
		if value == nil {
			return fmt.Errorf("unknown option %s: use number, ignorecase or autoindent", option)
		}
		*value = !off
	}
	if argument == "" {
		e.message = fmt.Sprintf("number=%v ignorecase=%v autoindent=%v", e.options.number, e.options.ignoreCase, e.options.autoIndent)
	}
	return nil
}

func (e *Editor) where() string {
	name := cmp.Or(e.name, "no name yet")
	if e.changed() {
		name += ", changed"
	}
	return fmt.Sprintf("%s: line %d of %d, character %d", name, e.row+1, e.lines.count(), utf8.RuneCountInString(e.line()[:e.col])+1)
}
