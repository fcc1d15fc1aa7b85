package awk

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// compile reads an extended regular expression. Unlike grep's, awk's have the escapes of
// strings, also within brackets.
func compile(source string) (*posixre.Regexp, error) {
	if strings.IndexAny(source, "*+?") == 0 {
		source = `\` + source
	}
	return posixre.Compile(withoutEscapes(source), posixre.Extended)
}

// withoutEscapes rewrites awk's escapes as POSIX spells their characters.
func withoutEscapes(s string) string {
	var out strings.Builder
	inBracket := false
	for s != "" {
		size := 1
		text := s[:1]
		switch {
		case s[0] == '\\' && len(s) > 1:
			text, size = regexpEscape(s, inBracket)
		case s[0] == '[':
			size = bracketStart(s, inBracket)
			text, inBracket = s[:size], true
		case s[0] == ']':
			inBracket = false
		}
		out.WriteString(text)
		s = s[size:]
	}
	return out.String()
}

// bracketStart is the size of what starts with the "[" of s and holds no end of the bracket
// expression: a class such as [:alpha:] within one, and otherwise "[", "[^", "[]" or "[^]".
func bracketStart(s string, inBracket bool) int {
	if !inBracket {
		rest := strings.TrimPrefix(strings.TrimPrefix(s[1:], "^"), "]")
		return len(s) - len(rest)
	}
	if len(s) < 2 || strings.IndexByte(":.=", s[1]) < 0 {
		return 1
	}
	end := strings.Index(s[2:], s[1:2]+"]")
	if end < 0 {
		return 1
	}
	return end + 4
}

// regexpEscape translates the escape at the start of s. Those of gawk for words and blanks
// work. Any other letter stands for itself, so \d is a d.
func regexpEscape(s string, inBracket bool) (text string, size int) {
	switch {
	case inBracket && s[1] == 's':
		return "[:space:]", 2
	case inBracket && s[1] == 'w':
		return "[:alnum:]_", 2
	case inBracket:
	case s[1] == 'y':
		return `\b`, 2
	case strings.IndexByte("sSwWB", s[1]) >= 0:
		return s[:2], 2
	}
	r, size := escapedRune(s)
	if inBracket {
		return "[." + string(r) + ".]", size
	}
	return regexp.QuoteMeta(string(r)), size
}

func escapedRune(s string) (r rune, size int) {
	if at := strings.IndexByte("abfnrtv", s[1]); at >= 0 {
		return rune("\a\b\f\n\r\t\v"[at]), 2
	}
	from, base, digits := 1, 8, "01234567"
	if s[1] == 'x' {
		from, base, digits = 2, 16, "0123456789abcdefABCDEF"
	}
	end := min(4, len(s)-len(strings.TrimLeft(s[from:], digits)))
	if code, err := strconv.ParseUint(s[from:end], base, 16); err == nil {
		return rune(code), end
	}
	r, size = utf8.DecodeRuneInString(s[1:])
	return r, 1 + size
}
