package awk

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	defaultFormat = "%.6g"
	maxWidth      = 1e6 // of package fmt
)

// appendFormat formats as C's printf does. convfmt is for numbers that %s prints.
func appendFormat(out []byte, format string, args []value, convfmt string) []byte {
	next := func() value {
		if len(args) == 0 {
			panic(failf("printf has too few arguments"))
		}
		v := args[0]
		args = args[1:]
		return v
	}
	span := func(isIn func(byte) bool) string {
		size := 0
		for size < len(format) && isIn(format[size]) {
			size++
		}
		taken := format[:size]
		format = format[size:]
		return taken
	}
	count := func() int {
		var n float64
		n, format = cutDigits(format)
		if span(func(b byte) bool { return b == '*' }) != "" {
			n = next().number()
		}
		if math.Abs(n) > maxWidth {
			panic(failf("a width or precision exceeds %d", int(maxWidth)))
		}
		return number(n).integer()
	}
	for {
		out = append(out, span(func(b byte) bool { return b != '%' })...)
		if format == "" {
			return out
		}
		format = format[1:]
		rest := format
		c := conversion{flags: span(isFlag), width: count(), precision: -1}
		if span(func(b byte) bool { return b == '.' }) != "" {
			c.precision = count()
		}
		switch span(func(b byte) bool { return b == 'h' || b == 'l' || b == 'L' }); {
		case strings.HasPrefix(format, "%"):
			out = append(out, '%')
			format = format[1:]
		case format != "" && strings.IndexByte("cdiouxXeEfFgGs", format[0]) >= 0:
			out = c.append(out, format[:1], next(), convfmt)
			format = format[1:]
		default: // no conversion, as in "100%\n"
			out = append(out, '%')
			format = rest
		}
	}
}

func isFlag(b byte) bool {
	return b == '-' || b == '+' || b == ' ' || b == '#' || b == '0' || b == '\''
}

type conversion struct {
	flags            string
	width, precision int // a negative precision is none
}

// append does the usual conversions of a report itself, because package fmt takes several times as long.
func (c conversion) append(out []byte, verb string, v value, convfmt string) []byte {
	start := len(out)
	isPlain := (c.flags == "" || c.flags == "-") && c.width >= 0
	switch {
	case isPlain && verb == "s" && c.precision < 0:
		out = append(out, v.format(convfmt)...)
	case isPlain && verb == "d" && c.precision < 0 && math.Abs(v.number()) < 1<<63:
		out = strconv.AppendInt(out, int64(v.number()), 10)
	case isPlain && verb == "f" && c.precision >= 0 && math.Abs(v.number()) < 1<<63:
		out = strconv.AppendFloat(out, v.number(), 'f', c.precision, 64)
	default:
		return append(out, c.apply(verb, v, convfmt)...)
	}
	return c.pad(out, start)
}

// pad widens the text that begins at start.
func (c conversion) pad(out []byte, start int) []byte {
	if c.width == 0 {
		return out
	}
	end := len(out)
	missing := max(c.width-utf8.RuneCount(out[start:]), 0)
	out = slices.Grow(out, missing)[:end+missing]
	blanksAt := end
	if c.flags != "-" {
		copy(out[start+missing:], out[start:end])
		blanksAt = start
	}
	for i := range missing {
		out[blanksAt+i] = ' '
	}
	return out
}

func (c conversion) print(verb string, operand any) string {
	c.flags = strings.ReplaceAll(c.flags, "'", "")
	if verb == "s" {
		c.flags = strings.ReplaceAll(c.flags, "0", "")
	}
	if c.precision < 0 {
		return fmt.Sprintf("%"+c.flags+"*"+verb, c.width, operand)
	}
	return fmt.Sprintf("%"+c.flags+"*.*"+verb, c.width, c.precision, operand)
}

func (c conversion) apply(verb string, v value, convfmt string) string {
	if strings.Contains("ouxX", verb) { // they have no sign
		c.flags = strings.NewReplacer("+", "", " ", "").Replace(c.flags)
	}
	switch n := v.number(); {
	case verb == "s":
		return c.print("s", v.format(convfmt))
	case verb == "c":
		if c.precision = 1; !v.numeric() {
			return c.print("s", v.s)
		} else if n < 256 {
			return c.print("s", []byte{byte(v.integer())})
		}
		return c.print("s", string(rune(v.integer())))
	case math.IsInf(n, 0) || math.IsNaN(n):
		c.precision = -1
		return c.print("s", strings.ToLower(strings.TrimPrefix(fmt.Sprint(n), "+")))
	case strings.Contains("eEfFgG", verb):
		if c.precision < 0 {
			c.precision = 6
		}
		return c.print(verb, n)
	case math.Abs(n) >= 1<<63 && (n < 0 || n >= 1<<64 || verb == "d" || verb == "i"):
		c.precision = 0
		return c.print("f", n)
	case verb == "d" || verb == "i":
		return c.print("d", int64(n))
	case n < 0:
		return c.print(strings.Replace(verb, "u", "d", 1), uint64(int64(n)))
	default:
		return c.print(strings.Replace(verb, "u", "d", 1), uint64(n))
	}
}
