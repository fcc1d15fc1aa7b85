package terminal

import (
	"strings"
	"unicode"
)

// Width returns how many columns a character fills: 2 for East Asian and emoji, 0 for
// marks that go on the character before them.
func Width(r rune) int {
	switch {
	case r < 0x300:
		return 1
	case unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf):
		return 0
	}
	for _, wide := range [...][2]rune{ // Unicode's EastAsianWidth W and F, joined where only unassigned ones lie between
		{0x1100, 0x115f}, {0x231a, 0x231b}, {0x23e9, 0x23ec}, {0x2614, 0x2615}, {0x26a1, 0x26a1}, {0x2705, 0x2705},
		{0x274c, 0x274c}, {0x2753, 0x2757}, {0x2795, 0x2797}, {0x2b1b, 0x2b1c}, {0x2b50, 0x2b55}, {0x2e80, 0x303e},
		{0x3041, 0xa4cf}, {0xa960, 0xa97f}, {0xac00, 0xd7a3}, {0xf900, 0xfaff}, {0xfe30, 0xfe6f}, {0xff00, 0xff60},
		{0xffe0, 0xffe6}, {0x1f300, 0x1f64f}, {0x1f680, 0x1f6ff}, {0x1f900, 0x1faff}, {0x20000, 0x3fffd},
	} {
		if r >= wide[0] && r <= wide[1] {
			return 2
		}
	}
	return 1
}

// Text makes a character safe to print: tabs become spaces up to the next multiple of
// tab, control characters ^X.
func Text(r rune, column, tab int) string {
	switch {
	case r == '\t':
		return strings.Repeat(" ", tab-column%tab)
	case r < ' ':
		return "^" + string(r+'@')
	case r == 0x7f:
		return "^?"
	case r < 0xa0 && r > 0x7f, r == unicode.ReplacementChar:
		return "?"
	}
	return string(r)
}

// Columns returns how many columns a text fills that Text made.
func Columns(text string) int {
	n := 0
	for _, r := range text {
		n += Width(r)
	}
	return n
}
