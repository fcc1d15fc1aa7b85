package order

import (
	"bytes"
	"cmp"
	"math"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/tools/versionsort"
)

// compare takes keys that have passed filter, and versions whose StemKeys are equal.
func (r *Rules) compare(a, b []byte) int {
	result := 0
	switch r.Kind {
	case Number:
		result = compareNumbers(number(a), number(b))
	case Size:
		result = cmp.Or(cmp.Compare(unit(a), unit(b)), compareNumbers(number(a), number(b)))
	case Float:
		x, xOK := float(a)
		y, yOK := float(b)
		result = cmp.Or(compareBool(xOK, yOK), cmp.Compare(x, y))
	case Month:
		result = cmp.Compare(month(a), month(b))
	case Version:
		result = versionsort.CompareTied(a, b)
	default:
		result = bytes.Compare(a, b)
	}
	if r.Reverse {
		return -result
	}
	return result
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// filter leaves out what does not count.
func (r Rules) filter(text []byte) []byte {
	if !r.Fold && !r.Dictionary && !r.Printable || r.Kind != Text && r.Kind != Version {
		return text
	}
	kept := make([]byte, 0, len(text))
	for _, b := range text {
		letter := b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b >= '0' && b <= '9'
		if r.Dictionary && !letter && !blank(b) || r.Printable && (b < ' ' || b > '~') {
			continue
		}
		if r.Fold && b >= 'a' && b <= 'z' {
			b -= 'a' - 'A'
		}
		kept = append(kept, b)
	}
	return kept
}

// A decimal is a number as it is written, without the zeros that do not matter.
type decimal struct {
	negative       bool
	whole, decimal []byte
	rest           []byte // what follows the number
}

func number(text []byte) (d decimal) {
	text = text[blanks(text):]
	if len(text) > 0 && text[0] == '-' {
		d.negative, text = true, text[1:]
	}
	d.whole, text = digits(text)
	if len(text) > 0 && text[0] == '.' {
		d.decimal, text = digits(text[1:])
	}
	d.whole, d.decimal, d.rest = bytes.TrimLeft(d.whole, "0"), bytes.TrimRight(d.decimal, "0"), text
	if d.zero() {
		d.negative = false
	}
	return d
}

func (d decimal) zero() bool { return len(d.whole) == 0 && len(d.decimal) == 0 }

func digits(text []byte) (digits, rest []byte) {
	n := 0
	for n < len(text) && text[n] >= '0' && text[n] <= '9' {
		n++
	}
	return text[:n], text[n:]
}

func compareNumbers(a, b decimal) int {
	if a.negative != b.negative {
		return compareBool(!a.negative, !b.negative)
	}
	result := cmp.Or(len(a.whole)-len(b.whole), bytes.Compare(a.whole, b.whole), bytes.Compare(a.decimal, b.decimal))
	if a.negative {
		return -result
	}
	return result
}

// unit orders the letters behind sizes; it has the sign of the number.
func unit(text []byte) int {
	d := number(text)
	if d.zero() || len(d.rest) == 0 {
		return 0
	}
	power := 1 + strings.IndexByte("KMGTPEZYRQ", d.rest[0])
	if d.rest[0] == 'k' {
		power = 1
	}
	if d.negative {
		return -power
	}
	return power
}

// float reads the longest number at the start of text.
func float(text []byte) (value float64, ok bool) {
	text = text[blanks(text):]
	end := len(text) - len(bytes.TrimLeft(text, "+-.0123456789eExXabcdefABCDEFpPinftyINFTY"))
	for ; end > 0; end-- {
		if value, err := strconv.ParseFloat(string(text[:end]), 64); err == nil || math.IsInf(value, 0) {
			return value, true
		}
	}
	return 0, false
}

// month is 1 for January, and 0 for what is no month.
func month(text []byte) int {
	text = text[blanks(text):]
	if len(text) < 3 {
		return 0
	}
	i := strings.Index("JANFEBMARAPRMAYJUNJULAUGSEPOCTNOVDEC", string(bytes.ToUpper(text[:3])))
	if i < 0 || i%3 != 0 {
		return 0
	}
	return i/3 + 1
}
