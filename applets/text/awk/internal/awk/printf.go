package awk

import (
	"fmt"
	"math"
	"strings"
)

const (
	defaultFormat = "%.6g"
	maxWidth      = 1e6 // of package fmt
)

// sprintf formats as C does. convfmt is for numbers that %s prints.
func sprintf(format string, args []value, convfmt string) string {
	next := func() value {
		if len(args) == 0 {
			panic(failf("printf has too few arguments"))
		}
		v := args[0]
		args = args[1:]
		return v
	}
	span := func(set string) string {
		taken := format[:len(format)-len(strings.TrimLeft(format, set))]
		format = format[len(taken):]
		return taken
	}
	count := func() int {
		v := text(span("0123456789"))
		if span("*") != "" {
			v = next()
		}
		if math.Abs(v.number()) > maxWidth {
			panic(failf("a width or precision exceeds %d", int(maxWidth)))
		}
		return v.integer()
	}
	var out strings.Builder
	for {
		plain, rest, found := strings.Cut(format, "%")
		if out.WriteString(plain); !found {
			return out.String()
		}
		format = rest
		c := conversion{flags: strings.ReplaceAll(span("-+ #0'"), "'", ""), width: count(), precision: -1}
		if span(".") != "" {
			c.precision = count()
		}
		switch span("hlL"); {
		case strings.HasPrefix(format, "%"):
			out.WriteByte('%')
			format = format[1:]
		case strings.IndexAny(format, "cdiouxXeEfFgGs") == 0:
			out.WriteString(c.apply(format[:1], next(), convfmt))
			format = format[1:]
		default: // no conversion, as in "100%\n"
			out.WriteByte('%')
			format = rest
		}
	}
}

type conversion struct {
	flags            string
	width, precision int // a negative precision is none
}

func (c conversion) print(verb string, operand any) string {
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
