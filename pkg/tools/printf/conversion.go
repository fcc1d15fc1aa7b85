package printf

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
)

// A specification is a conversion without its verb, as in "%-08.3". The functions of this
// file cover where package fmt differs from C's printf.

func withoutFlags(spec, flags string) string {
	width := strings.TrimLeft(spec, "%-+ #0")
	kept := strings.Map(func(r rune) rune {
		if strings.ContainsRune(flags, r) {
			return -1
		}
		return r
	}, strings.TrimSuffix(spec, width))
	return kept + width
}

// unsigned formats n for the verbs u, o, x and X.
func unsigned(spec string, verb byte, n uint64) string {
	spec = withoutFlags(spec, "+ ")
	if verb == 'u' {
		return fmt.Sprintf(spec+"d", n)
	}
	if n == 0 { // C writes no 0x before it
		spec = withoutFlags(spec, "#")
	}
	text := fmt.Sprintf(spec+string(verb), n)
	width, err := strconv.Atoi(strings.TrimLeft(spec, "%-+ #0"))
	hasPrefix := verb != 'o' && strings.Contains(spec, "#")
	if err != nil || !hasPrefix {
		return text
	}
	for len(text) > width && text[2] == '0' { // in C, the 0x counts towards the width
		text = text[:2] + text[3:]
	}
	return text
}

// floating formats x for the verbs e, f and g, in both cases.
func floating(spec string, verb byte, x float64) string {
	if !math.IsInf(x, 0) && !math.IsNaN(x) {
		return fmt.Sprintf(spec+string(verb), x)
	}
	text := strings.ToLower(strconv.FormatFloat(x, 'f', -1, 64))
	if !strings.Contains(spec, "+") {
		text = strings.TrimPrefix(text, "+")
	}
	if unicode.IsUpper(rune(verb)) {
		text = strings.ToUpper(text)
	}
	width, _, _ := strings.Cut(withoutFlags(spec, "+ #0"), ".")
	return fmt.Sprintf(width+"s", text)
}

// signed reads an operand of %d, which saturates where one of %u still fits.
func (p *Printer) signed(text string) int64 {
	n := p.integer(text)
	if n < 0 && !strings.Contains(text, "-") {
		p.Warn(fmt.Errorf("cannot print %s: it is too large", text))
		return math.MaxInt64
	}
	return n
}
