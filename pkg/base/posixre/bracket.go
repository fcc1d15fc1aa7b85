package posixre

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// class returns a class such as [:alpha:] as the inside of a bracket.
func (t *translator) class(name string) (ranges string, ok bool) {
	more, ok := beyondASCII(name)
	if t.ascii {
		more = ""
	}
	return "[:" + name + ":]" + more, ok
}

// shorthand translates \w, \W, \s or \S.
func (t *translator) shorthand(letter rune) string {
	name, more := "space", ""
	if letter == 'w' || letter == 'W' {
		name, more = "alnum", "_"
	}
	ranges, _ := t.class(name)
	if letter == 'W' || letter == 'S' {
		return "[^" + ranges + more + "]"
	}
	return "[" + ranges + more + "]"
}

// bracket translates a bracket expression; src begins behind its "[". A backslash is
// a character in it, and so is a "]" that stands first.
func (t *translator) bracket() (string, error) {
	var b strings.Builder
	b.WriteByte('[')
	if strings.HasPrefix(t.src, "^") {
		b.WriteByte('^')
		if t.multiline {
			b.WriteString(`\n`)
		}
		t.src = t.src[1:]
	}
	for first := true; ; first = false {
		if t.src == "" {
			return "", errors.New("a bracket is not closed")
		}
		if t.src[0] == ']' && !first {
			t.src = t.src[1:]
			b.WriteByte(']')
			return b.String(), nil
		}
		if rest, ok := strings.CutPrefix(t.src, "[:"); ok {
			name, rest, isClosed := strings.Cut(rest, ":]")
			ranges, isKnown := t.class(name)
			if !isClosed || !isKnown {
				return "", fmt.Errorf("unknown character class [:%s:]", name)
			}
			b.WriteString(ranges)
			t.src = rest
			continue
		}
		low, err := t.element()
		if err != nil {
			return "", err
		}
		high := low
		if len(t.src) > 1 && t.src[0] == '-' && t.src[1] != ']' {
			t.src = t.src[1:]
			if high, err = t.element(); err != nil {
				return "", err
			}
		}
		if high < low {
			return "", fmt.Errorf("invalid range %c-%c: the end precedes the start", low, high)
		}
		fmt.Fprintf(&b, `\x{%x}-\x{%x}`, low, high)
	}
}

// element reads a character of a bracket expression, which may be written [.x.] or [=x=].
func (t *translator) element() (rune, error) {
	if t.src == "" {
		return 0, errors.New("a bracket is not closed")
	}
	for _, quote := range []string{".", "="} {
		if rest, ok := strings.CutPrefix(t.src, "["+quote); ok {
			name, rest, ok := strings.Cut(rest, quote+"]")
			if !ok || utf8.RuneCountInString(name) != 1 {
				return 0, fmt.Errorf("unknown collating element %s", name)
			}
			t.src = rest
			r, _ := utf8.DecodeRuneInString(name)
			return r, nil
		}
	}
	r, size := utf8.DecodeRuneInString(t.src)
	t.src = t.src[size:]
	return r, nil
}
