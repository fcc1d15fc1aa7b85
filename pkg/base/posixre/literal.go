package posixre

import (
	"bytes"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// required returns a text that everything the expression matches contains, the longest
// that is easily found.
func required(re *syntax.Regexp) string {
	switch re.Op {
	case syntax.OpLiteral:
		return string(re.Rune)
	case syntax.OpCapture, syntax.OpPlus:
		return required(re.Sub[0])
	case syntax.OpRepeat:
		if re.Min > 0 {
			return required(re.Sub[0])
		}
	case syntax.OpConcat:
		best := ""
		for _, part := range re.Sub {
			if text := required(part); len(text) > len(best) {
				best = text
			}
		}
		return best
	}
	return ""
}

// folded gives a literal of a pattern without case in small letters, or "" where that is
// not all there is to it.
func folded(literal string) string {
	if strings.ContainsFunc(literal, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return ""
	}
	return strings.ToLower(literal)
}

// Fold appends text to buf in small letters, so that the Literal of a pattern without
// case can be looked for. It returns nil when text holds one of the two characters that
// are not ASCII and match letters that are: the long s and the sign of Kelvin.
func Fold(buf, text []byte) []byte {
	if bytes.Contains(text, []byte("\u017f")) || bytes.Contains(text, []byte("\u212a")) {
		return nil
	}
	for _, b := range text {
		if b >= 'A' && b <= 'Z' {
			b += 'a' - 'A'
		}
		buf = append(buf, b)
	}
	return buf
}
