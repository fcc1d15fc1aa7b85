package posixre

import (
	"regexp/syntax"
	"slices"
	"unicode"
)

// required returns a text that everything the expression matches contains, the longest
// that is easily found.
func required(re *syntax.Regexp) string {
	switch re.Op {
	case syntax.OpLiteral:
		hasCases := func(r rune) bool { return unicode.SimpleFold(r) != r }
		if re.Flags&syntax.FoldCase == 0 || !slices.ContainsFunc(re.Rune, hasCases) {
			return string(re.Rune)
		}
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
