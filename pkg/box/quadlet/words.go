package quadlet

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A syntax says what a backslash means in a value that has several words.
type syntax int

const (
	withEscapes syntax = iota // those of C, as in systemd's commands
	literal                   // nothing, as in systemd's lists of units
)

// split finds words, which quotes of both kinds hold together. A quote that is still open ends
// with the text, and closed is then false.
func split(text string, s syntax) (words []string, closed bool, err error) {
	var word strings.Builder
	var quote byte
	inWord := false
	for text != "" {
		c, rest := text[0], text[1:]
		switch {
		case c == '\\' && s == withEscapes:
			var escaped string
			if escaped, rest, err = unescape(text); err != nil {
				return nil, false, err
			}
			word.WriteString(escaped)
			inWord = true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, inWord = c, true
		case quote == 0 && (c == ' ' || c == '\t'):
			if inWord {
				words = append(words, word.String())
				word.Reset()
			}
			inWord = false
		default:
			word.WriteByte(c)
			inWord = true
		}
		text = rest
	}
	if inWord {
		words = append(words, word.String())
	}
	return words, quote == 0, nil
}

// unescape reads the escape at the start of text.
func unescape(text string) (escaped, rest string, err error) {
	switch {
	case strings.HasPrefix(text, `\s`):
		return " ", text[2:], nil
	case strings.HasPrefix(text, `\'`):
		return "'", text[2:], nil
	}
	r, _, rest, err := strconv.UnquoteChar(text, '"')
	if err != nil || r == 0 {
		return "", "", fmt.Errorf(`cannot read the escape at %.10s; write \\ for a backslash`, text)
	}
	return string(r), rest, nil
}

// join is the reverse of split withEscapes. Specifiers (%n) and variables ($X) stay for systemd.
func join(words []string) string {
	quoted := slices.Clone(words)
	for i, word := range words {
		needsQuotes := strings.ContainsAny(word, ` "'\;`) || strings.ContainsFunc(word, isControl)
		if word == "" || needsQuotes {
			quoted[i] = quoteWord(word)
		}
	}
	return strings.Join(quoted, " ")
}

func isControl(r rune) bool { return r < ' ' || r == 0x7f }

func quoteWord(word string) string {
	quoted := []byte{'"'}
	for _, c := range []byte(word) {
		switch {
		case c == '"' || c == '\\':
			quoted = append(quoted, '\\', c)
		case isControl(rune(c)):
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		default:
			quoted = append(quoted, c)
		}
	}
	return string(append(quoted, '"'))
}
