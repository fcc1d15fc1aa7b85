package printf

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// integer reads a number as C has it: 10, 0x1f, 017, and 'a for the code of a character.
// Of what is no number, the beginning that is one counts.
func (p *Printer) integer(text string) int64 {
	if text == "" {
		return 0
	}
	if text[0] == '\'' || text[0] == '"' {
		r, size := utf8.DecodeRuneInString(text[1:] + "\x00")
		if r == utf8.RuneError && size == 1 {
			return int64(text[1])
		}
		return int64(r)
	}
	digits := strings.TrimLeft(text, " \t\n")
	negative := strings.HasPrefix(digits, "-")
	digits = strings.TrimPrefix(strings.TrimPrefix(digits, "-"), "+")
	base := 10
	if lower := strings.ToLower(digits); strings.HasPrefix(lower, "0x") {
		base, digits = 16, digits[2:]
	} else if len(digits) > 1 && digits[0] == '0' {
		base = 8
	}
	alphabet := "0123456789abcdefABCDEF"
	if base < 16 {
		alphabet = alphabet[:base]
	}
	rest := strings.TrimLeft(digits, alphabet)
	value, err := strconv.ParseUint(digits[:len(digits)-len(rest)], base, 64)
	switch {
	case errors.Is(err, strconv.ErrRange), negative && value > 1<<63:
		p.Warn(fmt.Errorf("cannot print %s: it is too large", text))
		if negative {
			return math.MinInt64
		}
		return math.MaxInt64
	case err != nil:
		p.Warn(fmt.Errorf("cannot read %q as a number", text))
	case rest != "":
		p.Warn(fmt.Errorf("cannot read all of %q as a number", text))
	}
	if negative {
		return -int64(value)
	}
	return int64(value)
}

func (p *Printer) float(text string) float64 {
	if text == "" {
		return 0
	}
	if text[0] == '\'' || text[0] == '"' {
		return float64(p.integer(text))
	}
	text = strings.TrimLeft(text, " \t\n")
	for end := len(text); end > 0; end = min(end-1, 512) { // each try takes time by its length
		value, err := strconv.ParseFloat(text[:end], 64)
		if err != nil && !math.IsInf(value, 0) {
			continue
		}
		if end < len(text) {
			p.Warn(fmt.Errorf("cannot read all of %q as a number", text))
		}
		return value
	}
	p.Warn(fmt.Errorf("cannot read %q as a number", text))
	return 0
}
