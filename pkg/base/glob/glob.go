// Package glob matches names with shell patterns as fnmatch(3) does without flags: a star
// takes slashes and leading dots too. That is what find -name, find -path and
// du --exclude mean. For file names on a command line there is the shell.
package glob

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Match says whether all of name fits pattern: * ? [a-z] [!a-z] [[:alpha:]] and \ before
// a character that stands for itself. fold takes capitals and small letters as one.
func Match(pattern, name string, fold bool) bool {
	// Where the last star was, and where in name it was tried last: only it need ever
	// take more, so the time is at worst the product of the lengths.
	star, retry := -1, 0
	p, n := 0, 0
	for {
		if p < len(pattern) && pattern[p] == '*' {
			star, retry = p, n
			p++
			continue
		}
		if n == len(name) && p == len(pattern) {
			return true
		}
		if n < len(name) && p < len(pattern) {
			r, size := utf8.DecodeRuneInString(name[n:])
			if length, ok := one(pattern[p:], r, name[n], fold); ok {
				p, n = p+length, n+size
				continue
			}
		}
		if star < 0 || retry == len(name) {
			return false
		}
		_, size := utf8.DecodeRuneInString(name[retry:])
		retry += size
		p, n = star+1, retry
	}
}

// one matches the first element of pattern, which has length bytes.
func one(pattern string, r rune, raw byte, fold bool) (length int, ok bool) {
	switch pattern[0] {
	case '?':
		return 1, true
	case '[':
		if length, ok := bracket(pattern, r, fold); length > 0 {
			return length, ok
		}
	case '\\':
		if len(pattern) > 1 {
			want, size := utf8.DecodeRuneInString(pattern[1:])
			return 1 + size, equal(want, r, pattern[1], raw, fold)
		}
		return 1, false
	}
	want, size := utf8.DecodeRuneInString(pattern)
	return size, equal(want, r, pattern[0], raw, fold)
}

// equal compares bytes where they are no characters.
func equal(a, b rune, rawA, rawB byte, fold bool) bool {
	if a == utf8.RuneError || b == utf8.RuneError {
		return a == b && rawA == rawB
	}
	return a == b || fold && unicode.ToLower(a) == unicode.ToLower(b)
}

// bracket returns length 0 when the bracket has no end: it stands for itself then.
func bracket(pattern string, r rune, fold bool) (length int, ok bool) {
	i, negated := 1, false
	if i < len(pattern) && (pattern[i] == '!' || pattern[i] == '^') {
		negated = true
		i++
	}
	for first := true; i < len(pattern); first = false {
		if pattern[i] == ']' && !first {
			return i + 1, ok != negated
		}
		if rest, found := strings.CutPrefix(pattern[i:], "[:"); found {
			if name, _, closed := strings.Cut(rest, ":]"); closed {
				ok = ok || inClass(name, r) || fold && (inClass(name, unicode.ToUpper(r)) || inClass(name, unicode.ToLower(r)))
				i += len(name) + 4
				continue
			}
		}
		low, size := element(pattern[i:])
		i += size
		high := low
		if i+1 < len(pattern) && pattern[i] == '-' && pattern[i+1] != ']' {
			high, size = element(pattern[i+1:])
			i += 1 + size
		}
		ok = ok || low <= r && r <= high
		if lower, upper := unicode.ToLower(r), unicode.ToUpper(r); fold {
			ok = ok || low <= lower && lower <= high || low <= upper && upper <= high
		}
	}
	return 0, false
}

func element(text string) (rune, int) {
	if text[0] == '\\' && len(text) > 1 {
		r, size := utf8.DecodeRuneInString(text[1:])
		return r, size + 1
	}
	return utf8.DecodeRuneInString(text)
}

func inClass(name string, r rune) bool {
	switch name {
	case "alnum":
		return unicode.IsLetter(r) || unicode.IsDigit(r)
	case "alpha":
		return unicode.IsLetter(r)
	case "blank":
		return r == ' ' || r == '\t'
	case "cntrl":
		return unicode.IsControl(r)
	case "digit":
		return r >= '0' && r <= '9'
	case "graph":
		return unicode.IsGraphic(r) && !unicode.IsSpace(r)
	case "lower":
		return unicode.IsLower(r)
	case "print":
		return unicode.IsPrint(r)
	case "punct":
		return unicode.IsPunct(r) || unicode.IsSymbol(r)
	case "space":
		return unicode.IsSpace(r)
	case "upper":
		return unicode.IsUpper(r)
	case "xdigit":
		return r < utf8.RuneSelf && strings.ContainsRune("0123456789abcdefABCDEF", r)
	}
	return false
}
