package posixre

import (
	"fmt"
	"regexp/syntax"
	"unicode"
	"unicode/utf8"
)

// beyondASCII returns what a class such as [:alpha:] has in glibc's locale C.UTF-8 besides its ASCII characters, as
// the inside of a bracket. ok is false for an unknown class. No class has U+FFFD, which also stands for invalid bytes.
func beyondASCII(class string) (ranges string, ok bool) {
	const (
		blanks  = `\x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{205f}\x{3000}` // without the no-break spaces
		breaks  = `\x{2028}\x{2029}`
		visible = `\x{a0}-\x{167f}\x{1681}-\x{1fff}\x{2007}\x{200b}-\x{2027}\x{202a}-\x{205e}\x{2060}-\x{2fff}\x{3001}-\x{fffc}\x{10000}-\x{e01ef}`
	)
	isAny := func(rune) bool { return true }
	switch class {
	case "alpha", "alnum":
		return `\pL\p{Nl}` + spell(isAny, unicode.Nd, unicode.Other_Alphabetic), true
	case "upper":
		return `\p{Lu}\p{Lt}` + spell(isAny, unicode.Other_Uppercase), true
	case "lower":
		return `\p{Ll}` + spell(isAny, unicode.Other_Lowercase), true
	case "punct":
		isSign := func(r rune) bool { return !isWordChar(r) && r != utf8.RuneError }
		return `\pP\p{Sm}\p{Sc}\p{Sk}\p{No}\p{Cf}\x{a0}\x{2007}\x{202f}` + spell(isSign, unicode.So, unicode.M), true
	case "blank":
		return blanks, true
	case "space":
		return blanks + breaks, true
	case "cntrl":
		return `\x{80}-\x{9f}` + breaks, true
	case "graph":
		return visible, true
	case "print":
		return visible + blanks, true
	}
	return "", class == "digit" || class == "xdigit"
}

// spell writes the characters of the tables that are beyond ASCII and wanted, as ranges.
func spell(isWanted func(rune) bool, tables ...*unicode.RangeTable) string {
	var ranges [][2]rune
	add := func(low, high, stride rune) {
		for r := low; r <= high; r += stride {
			switch last := len(ranges) - 1; {
			case r < utf8.RuneSelf || !isWanted(r):
			case last >= 0 && ranges[last][1] == r-1:
				ranges[last][1] = r
			default:
				ranges = append(ranges, [2]rune{r, r})
			}
		}
	}
	for _, table := range tables {
		for _, r := range table.R16 {
			add(rune(r.Lo), rune(r.Hi), rune(r.Stride))
		}
		for _, r := range table.R32 {
			add(rune(r.Lo), rune(r.Hi), rune(r.Stride))
		}
	}
	var text []byte
	for _, r := range ranges {
		text = fmt.Appendf(text, "%c-%c", r[0], r[1])
	}
	return string(text)
}

// isWordChar reports whether a character is an underscore or in [:alnum:].
func isWordChar(r rune) bool {
	if r < utf8.RuneSelf {
		return syntax.IsWordChar(r)
	}
	return unicode.IsLetter(r) || unicode.In(r, unicode.Nl, unicode.Nd, unicode.Other_Alphabetic)
}

// isWord reports whether a character belongs to words in a pattern with these flags.
func (f Flags) isWord(r rune) bool {
	if f&(ASCII|Perl) != 0 {
		return syntax.IsWordChar(r)
	}
	return isWordChar(r)
}

// context returns the assertions that hold between two characters. Either is -1 at the text's edge.
func (f Flags) context(before, after rune) syntax.EmptyOp {
	context := syntax.EmptyOpContext(before, after) &^ wordAssertions
	if f.isWord(before) != f.isWord(after) {
		return context | syntax.EmptyWordBoundary
	}
	return context | syntax.EmptyNoWordBoundary
}

const wordAssertions = syntax.EmptyWordBoundary | syntax.EmptyNoWordBoundary
