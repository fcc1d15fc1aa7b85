package awk

import (
	"cmp"
	"math"
	"strconv"
	"strings"
)

// A value is a number, a string, or input, which compares as a number if it looks like one.
type value struct {
	kind kind
	n    float64
	s    string
}

type kind uint8

const (
	unsetKind kind = iota
	numberKind
	textKind
	inputKind
)

const blanks = " \t\n\r\f\v"

func number(n float64) value { return value{kind: numberKind, n: n} }
func integer(n int) value    { return number(float64(n)) }
func text(s string) value    { return value{kind: textKind, s: s} }
func input(s string) value   { return value{kind: inputKind, s: s} }

func boolean(b bool) value {
	if b {
		return number(1)
	}
	return number(0)
}

// numberSize is the length of the decimal number that s begins with.
func numberSize(s string) int {
	i := 0
	take := func(a, b byte) bool {
		ok := i < len(s) && (s[i] == a || s[i] == b)
		if ok {
			i++
		}
		return ok
	}
	digits := func() bool {
		from := i
		for i < len(s) && isDigit(s[i]) {
			i++
		}
		return i > from
	}
	take('+', '-')
	if whole, fraction := digits(), take('.', '.') && digits(); !whole && !fraction {
		return 0
	}
	size := i
	if take('e', 'E') {
		if take('+', '-'); digits() {
			return i
		}
	}
	return size
}

func (v value) number() float64 {
	if v.s == "" {
		return v.n
	}
	return parseNumber(v.s)
}

func parseNumber(s string) float64 {
	const exactDigits = 15
	if whole, rest := cutDigits(s); rest == "" && len(s) <= exactDigits {
		return whole
	}
	s = strings.TrimLeft(s, blanks)
	n, _ := strconv.ParseFloat(cmp.Or(s[:numberSize(s)], "0"), 64) // too large is infinite
	return n
}

// cutDigits returns the value of the digits that s begins with, and what follows them.
func cutDigits(s string) (n float64, rest string) {
	for s != "" && isDigit(s[0]) {
		n, s = n*10+float64(s[0]-'0'), s[1:]
	}
	return n, s
}

// integer truncates, to a range in which sums do not overflow.
func (v value) integer() int {
	if n := v.number(); !math.IsNaN(n) {
		return int(min(max(n, -(1<<53)), 1<<53))
	}
	return 0
}

func (v value) numeric() bool {
	if v.kind != inputKind {
		return v.kind != textKind
	}
	s := strings.Trim(v.s, blanks)
	return s != "" && numberSize(s) == len(s)
}

func (v value) truth() bool {
	if v.numeric() {
		return v.number() != 0
	}
	return v.s != ""
}

// format converts to a string; layout is CONVFMT or OFMT.
func (v value) format(layout string) string {
	switch {
	case v.kind != numberKind:
		return v.s
	case v.n == math.Trunc(v.n) && math.Abs(v.n) < 1<<63:
		return strconv.FormatInt(int64(v.n), 10)
	}
	return string(appendFormat(nil, layout, []value{v}, defaultFormat))
}

// A cell is a variable or an element of an array.
type cell struct {
	value
	array  *table
	origin *cell // the caller's unset variable, which becomes an array if this parameter does
	serial int   // orders the elements of an array
}

func (c *cell) elements(name string) *table {
	switch {
	case c.array != nil:
	case c.kind != unsetKind:
		panic(failf("%s is not an array", name))
	case c.origin != nil:
		c.array = c.origin.elements(name)
	default:
		c.array = &table{}
	}
	return c.array
}
