package printf

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// Unescape gives text with its escapes replaced, as echo -e and %b do. stop is true when
// a \c said that nothing may follow.
func Unescape(text string) (plain string, stop bool) { return unescape(text, escape) }

func unescape(text string, escape escaper) (plain string, stop bool) {
	var b strings.Builder
	for {
		literal, _, found := strings.Cut(text, `\`)
		b.WriteString(literal)
		if !found {
			return b.String(), false
		}
		text = text[len(literal):]
		if strings.HasPrefix(text, `\c`) {
			return b.String(), true
		}
		meaning, size := escape(text, true)
		b.WriteString(meaning)
		text = text[size:]
	}
}

// escape reads the escape at the start of text. With zero, an octal number may have a 0
// more in front of it: \0101.
func escape(text string, zero bool) (meaning string, size int) {
	if len(text) == 1 {
		return text, 1
	}
	if i := strings.IndexByte(`abefnrtv\"`, text[1]); i >= 0 {
		return "\a\b\x1b\f\n\r\t\v\\\""[i : i+1], 2
	}
	base, start, digits := 0, 2, 0
	switch {
	case text[1] >= '0' && text[1] <= '7':
		base, start, digits = 8, 1, 3
		if zero && text[1] == '0' {
			digits = 4
		}
	case text[1] == 'x':
		base, digits = 16, 2
	case text[1] == 'u':
		base, digits = 16, 4
	case text[1] == 'U':
		base, digits = 16, 8
	}
	for n := min(digits, len(text)-start); n > 0; n-- {
		value, err := strconv.ParseUint(text[start:start+n], base, 32)
		if err != nil {
			continue
		}
		if digits > 4 || text[1] == 'u' {
			return string(utf8.AppendRune(nil, rune(value))), start + n
		}
		return string([]byte{byte(value)}), start + n
	}
	return text[:2], 2
}
