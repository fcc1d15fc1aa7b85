package awk

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// A token's kind is the operator or keyword itself, or one of the constants.
type token struct {
	kind, text string
	line       int
}

const (
	tNumber  = "a number"
	tString  = "a string"
	tRegexp  = "a regular expression"
	tName    = "a name"
	tCall    = "a function call" // a name directly before (
	tBuiltin = "a built-in function"
	tNewline = "the end of the line"
	tEnd     = "the end of the program"

	keywords  = " BEGIN END function if else while for do break continue next nextfile exit return delete in getline print printf "
	operators = " += -= *= /= %= ^= == != <= >= && || ++ -- !~ >> "
)

// among reports whether a word is in a list that has a space around each.
func among(list, word string) bool { return strings.Contains(list, " "+word+" ") }

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func nameSize(s string) int {
	n := 0
	for n < len(s) && (s[n] == '_' || s[n]|0x20 >= 'a' && s[n]|0x20 <= 'z' || n > 0 && isDigit(s[n])) {
		n++
	}
	return n
}

// advance reads the next token. A slash is an operator until the parser calls regexpLiteral.
func (p *parser) advance() {
	for p.rest = strings.TrimLeft(p.rest, " \t\r"); strings.HasPrefix(p.rest, "\\\n"); p.line++ {
		p.rest = strings.TrimLeft(p.rest[2:], " \t\r")
	}
	if strings.HasPrefix(p.rest, "#") {
		comment, _, _ := strings.Cut(p.rest, "\n")
		p.rest = p.rest[len(comment):]
	}
	s, kind, size := p.rest, "", 1
	p.token.line = p.line
	switch {
	case s == "":
		kind, size = tEnd, 0
	case s[0] == '\n':
		kind = tNewline
		p.line++
	case s[0] == '"':
		kind, size = tString, p.closing(s)+1
	case s[0] != '+' && s[0] != '-' && numberSize(s) > 0:
		kind, size = tNumber, numberSize(s)
	case nameSize(s) > 0:
		size = nameSize(s)
		switch _, builtin := builtins()[s[:size]]; {
		case among(keywords, s[:size]):
		case builtin:
			kind = tBuiltin
		case strings.HasPrefix(s[size:], "("):
			kind = tCall
		default:
			kind = tName
		}
	case len(s) > 1 && among(operators, s[:2]):
		size = 2
	}
	p.kind, p.text, p.rest = cmp.Or(kind, s[:size]), s[:size], s[size:]
}

// closing finds the quote or slash that ends the literal which s begins with.
func (p *parser) closing(s string) int {
	bracket := 0 // where the members of an open bracket expression begin
	for i := 1; i < len(s) && s[i] != '\n'; i++ {
		switch c := s[i]; {
		case c == '\\':
			i++
		case bracket == 0 && c == s[0]:
			return i
		case bracket == 0 && c == '[' && s[0] == '/', bracket == i && c == '^' && s[i-1] == '[':
			bracket = i + 1
		case bracket > 0 && strings.HasPrefix(s[i:], "[:") && strings.HasPrefix(s[i+2+nameSize(s[i+2:]):], ":]"):
			i += nameSize(s[i+2:]) + 3
		case c == ']' && i > bracket:
			bracket = 0
		}
	}
	panic(p.errorf("the closing %c is missing", s[0]))
}

func (p *parser) regexpLiteral() *posixre.Regexp {
	s := p.text + p.rest
	end := p.closing(s)
	re, err := compile(s[1:end])
	if err != nil {
		panic(p.errorf("%v", err))
	}
	p.rest = s[end+1:]
	p.advance()
	return re
}

// unescape replaces the escapes of a string. Unknown ones stay, for regular expressions.
func unescape(s string) string {
	var out []byte
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' || i+1 == len(s) {
			out = append(out, s[i])
			continue
		}
		i++
		from, base, digits := i, 8, "01234567"
		if s[i] == 'x' {
			from, base, digits = i+1, 16, "0123456789abcdefABCDEF"
		}
		end := min(i+3, len(s)-len(strings.TrimLeft(s[from:], digits)))
		if n, err := strconv.ParseUint(s[from:end], base, 16); err == nil {
			out, i = append(out, byte(n)), end-1
		} else if at := strings.IndexByte(`"/\abfnrtv`, s[i]); at >= 0 {
			out = append(out, "\"/\\\a\b\f\n\r\t\v"[at])
		} else if s[i] != '\n' {
			out = append(out, '\\', s[i])
		}
	}
	return string(out)
}
