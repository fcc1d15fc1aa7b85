package posixre

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Markers are private characters that stand in the translated pattern for what Go's
// syntax cannot say. One for an assertion is followed by markEnd, so that the parser
// never merges two of them into a class.
const (
	markEnd      = '\U0010F000' + iota
	markWordFrom // \<
	markWordTo   // \>
	markNoWordBefore
	markNoWordAfter
	markKeep // \K
	markRef  // and the number of the group

	markAround = markEnd + 0x800 // and the number of the lookaround
)

// loosen gives a pattern that Go understands and that matches wherever marked does.
func loosen(marked []byte) string {
	var b strings.Builder
	for _, r := range string(marked) {
		switch {
		case r < markEnd:
			b.WriteRune(r)
		case r == markWordFrom, r == markWordTo:
			b.WriteString(`\b`)
		case r >= markRef && r < markAround:
			b.WriteString(`(?s:.*)`)
		}
	}
	return b.String()
}

type translator struct {
	extended  bool
	multiline bool
	ascii     bool
	out       []byte
	groups    int
	refs      []int
	arounds   []lookaround
	marks     int
	hasEdges  bool // \b or \B

	src    string // what is left of the pattern
	base   int    // groups of the patterns before this one
	atom   int    // where the last atom begins in out; -1 at the start of a branch
	open   []group
	closed []int
}

type group struct{ number, start int }

func (t *translator) pattern(src string, flags Flags) error {
	if !utf8.ValidString(src) {
		return errors.New("it is not UTF-8")
	}
	t.src, t.base, t.atom, t.open, t.closed = src, t.groups, -1, nil, nil
	if flags&Word != 0 {
		t.mark(markNoWordBefore)
	}
	if flags&Line != 0 {
		t.out = append(t.out, '^')
	}
	t.out = append(t.out, "(?:"...)
	if flags&Fixed != 0 {
		t.out = append(t.out, regexp.QuoteMeta(src)...)
	} else if flags&Perl != 0 {
		if err := t.perl(flags); err != nil {
			return err
		}
	} else if err := t.branches(); err != nil {
		return err
	}
	t.out = append(t.out, ')')
	if flags&Line != 0 {
		t.out = append(t.out, '$')
	}
	if flags&Word != 0 {
		t.mark(markNoWordAfter)
	}
	return nil
}

func (t *translator) branches() error {
	for t.src != "" {
		r, size := utf8.DecodeRuneInString(t.src)
		t.src = t.src[size:]
		if r == '\\' {
			if t.src == "" {
				return errors.New("trailing backslash")
			}
			r, size = utf8.DecodeRuneInString(t.src)
			t.src = t.src[size:]
			if err := t.escaped(r); err != nil {
				return err
			}
			continue
		}
		if err := t.plain(r); err != nil {
			return err
		}
	}
	if len(t.open) > 0 {
		return errors.New("a parenthesis is not closed")
	}
	return nil
}

// plain translates a character without a backslash.
func (t *translator) plain(r rune) error {
	switch {
	case r == '*':
		return t.repeat("*")
	case r == '.':
		t.add(".")
	case r == '[':
		class, err := t.bracket()
		if err != nil {
			return err
		}
		t.add(class)
	case r == '^' && (t.extended || t.atom < 0 && !t.anchored()):
		t.assert("^")
	case r == '$' && (t.extended || t.atEnd()):
		t.assert("$")
	case t.extended && strings.ContainsRune("+?|(){", r):
		return t.operator(r)
	default:
		t.add(regexp.QuoteMeta(string(r)))
	}
	return nil
}

// anchored tells whether a ^ stands right before: in "^^" the second is a character.
func (t *translator) anchored() bool { return len(t.out) > 0 && t.out[len(t.out)-1] == '^' }

func (t *translator) atEnd() bool {
	return t.src == "" || strings.HasPrefix(t.src, `\)`) || strings.HasPrefix(t.src, `\|`)
}

// escaped translates the character behind a backslash.
func (t *translator) escaped(r rune) error {
	switch {
	case !t.extended && strings.ContainsRune("+?|(){", r):
		return t.operator(r)
	case r >= '1' && r <= '9':
		number := t.base + int(r-'0')
		if !slices.Contains(t.closed, number) {
			return fmt.Errorf(`\%c refers to a group that does not exist`, r)
		}
		if !slices.Contains(t.refs, number) {
			t.refs = append(t.refs, number)
		}
		t.atom = len(t.out)
		t.mark(markRef + rune(number))
	case r == '<':
		t.mark(markWordFrom)
		t.atom = -1
	case r == '>':
		t.mark(markWordTo)
		t.atom = -1
	case r == '`':
		t.assert(`\A`)
	case r == '\'':
		t.assert(`\z`)
	case r == 'b', r == 'B':
		t.assert(`\` + string(r))
		t.hasEdges = true
	case strings.ContainsRune("wWsS", r):
		t.add(t.shorthand(r))
	default:
		t.add(regexp.QuoteMeta(string(r)))
	}
	return nil
}

func (t *translator) operator(r rune) error {
	switch r {
	case '+', '?':
		return t.repeat(string(r))
	case '{':
		return t.interval()
	case '|':
		t.out = append(t.out, '|')
		t.atom = -1
	case '(':
		t.groups++
		t.open = append(t.open, group{t.groups, len(t.out)})
		t.out = append(t.out, '(')
		t.atom = -1
	case ')':
		if len(t.open) == 0 {
			if t.extended {
				t.add(`\)`)
				return nil
			}
			return errors.New("unmatched closing parenthesis")
		}
		last := t.open[len(t.open)-1]
		t.open = t.open[:len(t.open)-1]
		t.closed = append(t.closed, last.number)
		t.out = append(t.out, ')')
		t.atom = last.start
	}
	return nil
}

// interval translates {m}, {m,}, {,n} and {m,n}. In an extended expression, a brace that
// begins none of them is a character.
func (t *translator) interval() error {
	end, closing := strings.IndexByte(t.src, '}'), 1
	if !t.extended {
		end, closing = strings.Index(t.src, `\}`), 2
	}
	if end >= 0 {
		low, high, ranged := strings.Cut(t.src[:end], ",")
		if low == "" && ranged {
			low = "0"
		}
		m, err1 := strconv.ParseUint(low, 10, 15)
		n, err2 := m, error(nil)
		if ranged && high != "" {
			n, err2 = strconv.ParseUint(high, 10, 15)
		}
		if err1 == nil && err2 == nil {
			if m > n {
				return errors.New("an interval's maximum is less than its minimum")
			}
			t.src = t.src[end+closing:]
			if ranged {
				return t.repeat(fmt.Sprintf("{%s,%s}", low, high))
			}
			return t.repeat("{" + low + "}")
		}
	}
	if t.extended {
		t.add(`\{`)
		return nil
	}
	return errors.New(`\{ does not start an interval such as \{2,5\}`)
}

// repeat applies an operator to the last atom. At the start of a branch there is none:
// then a star is a character in a basic expression, and nothing in an extended one.
func (t *translator) repeat(operator string) error {
	if t.atom < 0 {
		if !t.extended {
			t.add(regexp.QuoteMeta(operator))
		}
		return nil
	}
	t.out = slices.Insert(t.out, t.atom, []byte("(?:")...)
	t.out = append(append(t.out, ')'), operator...)
	return nil
}

// add appends an atom.
func (t *translator) add(text string) {
	t.atom = len(t.out)
	t.out = append(t.out, text...)
}

// assert appends what takes no text, so that nothing can repeat it.
func (t *translator) assert(text string) {
	t.atom = -1
	t.out = append(t.out, text...)
}

func (t *translator) mark(r rune) {
	t.marks++
	t.out = append(t.out, string(r)+string(rune(markEnd))...)
}
