package posixre

import (
	"errors"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// A lookaround is an assertion of Perl's, such as (?=...) or (?<!...).
type lookaround struct {
	re                  *Regexp
	isBehind, isNegated bool
	reach               int // the most bytes that one behind can span
}

// perl translates what Perl's syntax has beyond Go's: \K and lookaround.
func (t *translator) perl(flags Flags) error {
	for t.src != "" {
		token := t.src[:perlToken(t.src)]
		opening, isAround := lookaroundAt(t.src)
		switch {
		case token == `\K`:
			t.mark(markKeep)
		case token == `\h`:
			t.add(`[ \t]`)
		case isAround:
			token = t.src[:perlGroup(t.src)]
			if err := t.lookaround(token, opening, flags); err != nil {
				return err
			}
		default:
			if strings.HasPrefix(t.src, "(?i)") {
				flags |= FoldCase
			}
			t.add(token)
		}
		t.src = t.src[len(token):]
	}
	return nil
}

func lookaroundAt(src string) (opening string, ok bool) {
	for _, opening := range []string{"(?=", "(?!", "(?<=", "(?<!"} {
		if strings.HasPrefix(src, opening) {
			return opening, true
		}
	}
	return "", false
}

// perlToken returns the length of an escape, a quotation, a class or a byte.
func perlToken(src string) int {
	switch {
	case strings.HasPrefix(src, `\Q`):
		quoted, _, _ := strings.Cut(src, `\E`)
		return min(len(quoted)+2, len(src))
	case src[0] == '\\':
		return min(2, len(src))
	case src[0] != '[':
		return 1
	}
	i := len(src) - len(strings.TrimPrefix(strings.TrimPrefix(src[1:], "^"), "]"))
	for i < len(src) && src[i] != ']' {
		if end := strings.Index(src[i:], ":]"); strings.HasPrefix(src[i:], "[:") && end > 0 {
			i += end + 1
		} else if src[i] == '\\' {
			i++
		}
		i++
	}
	return min(i+1, len(src))
}

// perlGroup returns the length of a group, or of src if that is not closed.
func perlGroup(src string) (length int) {
	for depth := 0; length < len(src); {
		depth += strings.Count(src[length:length+1], "(") - strings.Count(src[length:length+1], ")")
		if length += perlToken(src[length:]); depth == 0 {
			break
		}
	}
	return length
}

func (t *translator) lookaround(group, opening string, flags Flags) error {
	inner, isClosed := strings.CutSuffix(group[len(opening):], ")")
	if !isClosed || markAround+len(t.arounds) > utf8.MaxRune {
		return errors.New("a parenthesis is not closed")
	}
	// The \K moves nothing, and gives the expression a program for our matcher.
	re, err := Compile(`\K(?:`+inner+")", flags&^(Word|Line))
	if err != nil {
		return err
	}
	around := lookaround{re: re, isBehind: strings.Contains(opening, "<"), isNegated: strings.Contains(opening, "!")}
	if around.isBehind {
		around.reach = utf8.UTFMax * longest(re.loose)
		if around.reach >= unbounded {
			return errors.New("a lookbehind must have a limited length")
		}
	}
	t.mark(markAround + rune(len(t.arounds)))
	t.arounds = append(t.arounds, around)
	return nil
}

const unbounded = 1 << 16

// longest returns at least the number of characters that an expression can match, or unbounded.
func longest(tree *syntax.Regexp) (n int) {
	for _, sub := range tree.Sub {
		n += longest(sub)
	}
	switch {
	case tree.Op == syntax.OpStar, tree.Op == syntax.OpPlus, tree.Op == syntax.OpRepeat && tree.Max < 0:
		return unbounded
	case tree.Op == syntax.OpRepeat:
		n *= tree.Max
	case tree.Op == syntax.OpLiteral:
		n = len(tree.Rune)
	}
	return min(max(n, 1), unbounded)
}

// textBehind returns the text of a lookbehind such as (?<=id=) at the start of the expression, or nil.
func (re *Regexp) textBehind() []byte {
	prefix, _ := re.exact.Prefix()
	if !strings.HasPrefix(prefix, string(rune(markAround))) {
		return nil
	}
	first := re.arounds[0]
	if !first.isBehind || first.isNegated || first.re.loose.Op != syntax.OpLiteral {
		return nil
	}
	return first.re.literal
}

// textBeforeKeep returns the size of the text in an expression such as id=\K\d+, which needs no matcher. It is 0 for any other.
func (re *Regexp) textBeforeKeep() int {
	markers := 0
	for _, inst := range re.exact.Inst {
		if isMarker(&inst) && inst.Rune[0] != markEnd {
			markers++
		}
	}
	prefix, _ := re.exact.Prefix()
	if markers > 1 || re.groups > 0 {
		return 0
	}
	return max(strings.IndexRune(prefix, markKeep), 0)
}

func (a lookaround) holds(text []byte, pos int) bool { return a.matches(text, pos) != a.isNegated }

// matches needs no lock, because only the expression that has the lookaround can reach it.
func (a lookaround) matches(text []byte, pos int) bool {
	first := max(0, pos-a.reach)
	if a.isBehind && a.re.backward().backward(text, pos, first) < 0 {
		return false
	}
	m := &a.re.matcher
	m.reset(a.re, a.re.exact, text, first)
	m.mustEnd, m.end = a.isBehind, pos
	for start := pos; start >= first; start-- {
		startsCharacter := start == len(text) || utf8.RuneStart(text[start])
		if startsCharacter && m.at(start) {
			return true
		}
	}
	return false
}
