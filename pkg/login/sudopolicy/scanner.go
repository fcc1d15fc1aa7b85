package sudopolicy

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// wordEnds are the characters that end a name, unless a backslash stands before them.
const wordEnds = " \t\n#>!=:,()\"\x00"

// A scanner is the text that is left of a file.
type scanner struct {
	text          string
	sawOpaque     bool
	badExpression error // of the current line
}

// skipBlanks also skips a backslash at the end of a line, which continues it.
func (s *scanner) skipBlanks() {
	for {
		s.text = strings.TrimLeft(s.text, " \t")
		rest, ok := s.continuation()
		if !ok {
			return
		}
		s.text = rest
	}
}

func (s *scanner) continuation() (rest string, ok bool) {
	rest, ok = strings.CutPrefix(s.text, "\\")
	if !ok {
		return "", false
	}
	return strings.CutPrefix(strings.TrimLeft(rest, " \t"), "\n")
}

// atEnd reports whether the line has no more than a comment. #1000 is none, but an ID.
func (s *scanner) atEnd() bool {
	s.skipBlanks()
	return s.text == "" || s.text[0] == '\n' || s.text[0] == '#' && !s.atID()
}

func (s *scanner) atID() bool {
	digits, ok := strings.CutPrefix(s.text, "#")
	return ok && strings.IndexAny(strings.TrimPrefix(digits, "-"), "0123456789") == 0
}

// skipLine goes to the start of the next entry. A comment is not continued.
func (s *scanner) skipLine() {
	for !s.atEnd() {
		s.text = s.text[1:]
	}
	_, s.text, _ = strings.Cut(s.text, "\n")
}

// take skips a text if it comes next.
func (s *scanner) take(text string) (ok bool) {
	s.skipBlanks()
	s.text, ok = strings.CutPrefix(s.text, text)
	return ok
}

// keyword skips a word if it comes next, before one of the characters of ends.
func (s *scanner) keyword(word, ends string) bool {
	rest, ok := strings.CutPrefix(s.text, word)
	if !ok || strings.IndexAny(rest, ends) != 0 {
		return false
	}
	s.text = rest
	return true
}

// label skips a word if it comes next and a sign follows, as in "NOPASSWD:" or "CWD=".
func (s *scanner) label(word, sign string) bool {
	ahead := *s
	if !ahead.take(word) || !ahead.take(sign) {
		return false
	}
	*s = ahead
	return true
}

func (s *scanner) expected(what string) error {
	if s.atEnd() {
		return fmt.Errorf("expected %s at the end of the line", what)
	}
	rest, _, _ := strings.Cut(s.text, "\n")
	return fmt.Errorf("expected %s before %.30q", what, rest)
}

// negations skips exclamation marks, and reports whether their number is odd.
func (s *scanner) negations() (negated bool) {
	for s.take("!") {
		negated = !negated
	}
	return negated
}

// word reads a quoted text, or one up to a character of ends, and removes its backslashes.
func (s *scanner) word(ends string) (word string, quoted bool, err error) {
	quoted = s.take(`"`)
	if quoted {
		ends = "\"\n"
	}
	var text []byte
	for s.text != "" && strings.IndexByte(ends, s.text[0]) < 0 {
		rest, continues := s.continuation()
		if continues && !quoted {
			break
		}
		switch code, isHex := hexEscape(s.text); {
		case continues:
			s.text = strings.TrimLeft(rest, " \t")
		case isHex:
			text, s.text = append(text, code), s.text[4:]
		case s.text[0] == '\\' && len(s.text) > 1:
			text, s.text = append(text, s.text[1]), s.text[2:]
		default:
			text, s.text = append(text, s.text[0]), s.text[1:]
		}
	}
	if quoted && !s.take(`"`) {
		return "", true, errors.New("a quote is not closed")
	}
	if !quoted && len(text) == 0 {
		return "", false, s.expected("a name")
	}
	return string(text), quoted, nil
}

func hexEscape(text string) (code byte, ok bool) {
	if len(text) < 4 || !strings.HasPrefix(text, `\x`) {
		return 0, false
	}
	n, err := strconv.ParseUint(text[2:4], 16, 8)
	return byte(n), err == nil
}

// pattern reads a word of a command up to a character of ends. It keeps the backslashes that
// mean something to a wildcard or a regular expression.
func (s *scanner) pattern(ends string) string {
	var text []byte
	for s.text != "" && strings.IndexByte(ends, s.text[0]) < 0 {
		if _, continues := s.continuation(); continues {
			break
		}
		length := 1
		if s.text[0] == '\\' && len(s.text) > 1 {
			length = 2
			if strings.IndexByte(",:= \t#\\", s.text[1]) >= 0 {
				s.text, length = s.text[1:], 1
			}
		}
		text, s.text = append(text, s.text[:length]...), s.text[length:]
	}
	return string(text)
}

// expression reads a regular expression, which reaches from ^ to $.
func (s *scanner) expression() (string, error) {
	for i := 1; i < len(s.text) && s.text[i] != '\n' && s.text[i] != '#'; i++ {
		switch s.text[i] {
		case '\\':
			i++
		case '$':
			text := strings.ReplaceAll(s.text[:i+1], `\#`, "#")
			s.text = s.text[i+1:]
			return text, nil
		}
	}
	return "", errors.New("a regular expression does not end in $")
}
