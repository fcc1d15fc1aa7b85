// Package seq is the applet seq.
package seq

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/tools/printf"
)

// Main prints numbers.
func Main(c *cli.Call) error {
	separator, format := "\n", ""
	var equal bool
	o := c.Options("[FIRST [STEP]] LAST", "seq 5\nseq -w 8 12\nseq 1 0.5 3")
	o.Value(&separator, 's', "separator", "TEXT", "print TEXT between the numbers")
	o.Value(&format, 'f', "format", "FORMAT", "printf-style FORMAT with one %e, %f or %g")
	o.Flag(&equal, 'w', "equal-width", "pad with leading zeros to equal width")
	c.Args = protect(c.Args)
	numbers, err := o.Parse()
	if err != nil {
		return err
	}
	if len(numbers) < 1 || len(numbers) > 3 {
		return cli.Usagef("expected 1 to 3 numbers, got %d; see '%s --help'", len(numbers), c.Name)
	}
	first, step, last := "1", "1", numbers[len(numbers)-1]
	if len(numbers) > 1 {
		first = numbers[0]
	}
	if len(numbers) > 2 {
		step = numbers[1]
	}
	places := max(decimals(first), decimals(step))
	var values [3]int64 // in units of the last decimal place
	for i, text := range []string{first, step, last} {
		if values[i], err = scaled(text, places); err != nil {
			return err
		}
	}
	values[2] += roundInwards(last, places, values[1])
	if equal && format != "" {
		return fmt.Errorf("cannot use -w with -f: put the width into the format")
	}
	if values[1] == 0 {
		return cli.Usagef("the step must not be 0")
	}
	write := func(value int64) { c.Out.WriteString(text(value, places)) }
	switch {
	case format != "":
		if err := check(format); err != nil {
			return err
		}
		format = withPrecision(format)
		unit := math.Pow10(places)
		write = func(value int64) { fmt.Fprintf(c.Out, format, float64(value)/unit) }
	case equal:
		width := max(typedWidth(first, places), typedWidth(last, places))
		write = func(value int64) {
			digits := text(value, places)
			sign := ""
			if rest, ok := strings.CutPrefix(digits, "-"); ok {
				sign, digits = "-", rest
			}
			c.Out.WriteString(sign + strings.Repeat("0", max(0, width-len(sign)-len(digits))) + digits)
		}
	}
	printed := false
	for value := values[0]; values[1] > 0 && value <= values[2] || values[1] < 0 && value >= values[2]; value += values[1] {
		if printed {
			c.Out.WriteString(separator)
		}
		write(value)
		printed = true
		if values[1] > 0 && value > math.MaxInt64-values[1] || values[1] < 0 && value < math.MinInt64-values[1] {
			break
		}
	}
	if printed {
		c.Out.WriteByte('\n')
	}
	return nil
}

// protect puts -- before a first operand such as -5, which is no option.
func protect(args []string) []string {
	for i, arg := range args {
		switch {
		case arg == "--":
			return args
		case len(arg) > 1 && arg[0] == '-' && strings.IndexByte("0123456789.", arg[1]) >= 0:
			return append(append(append([]string(nil), args[:i]...), "--"), args[i:]...)
		}
	}
	return args
}

func decimals(text string) int {
	_, fraction, _ := strings.Cut(text, ".")
	return len(fraction)
}

// scaled reads a number as a whole one of units with so many decimal places.
func scaled(text string, places int) (int64, error) {
	if text == "inf" || text == "infinity" {
		return math.MaxInt64, nil
	}
	whole, fraction, _ := strings.Cut(text, ".")
	if len(fraction) > places { // only of the last number, which is not printed
		fraction = fraction[:places]
	}
	n, err := strconv.ParseInt(whole+fraction+strings.Repeat("0", places-len(fraction)), 10, 64)
	if err != nil || strings.Trim(text, "+-.0123456789") != "" {
		return 0, cli.Usagef("invalid number %q: expected one such as 5, -2 or 0.25", text)
	}
	return n, nil
}

func text(value int64, places int) string {
	digits := strconv.FormatInt(value, 10)
	if places == 0 {
		return digits
	}
	sign := ""
	if value < 0 {
		sign, digits = "-", digits[1:]
	}
	digits = strings.Repeat("0", max(0, places+1-len(digits))) + digits
	return sign + digits[:len(digits)-places] + "." + digits[len(digits)-places:]
}

// check makes sure that a format has one conversion, and that of a fraction.
func check(format string) error {
	rest := strings.ReplaceAll(format, "%%", "")
	_, conversion, found := strings.Cut(rest, "%")
	verb := strings.TrimLeft(conversion, "-+ 0#.123456789")
	if !found || !printf.ValidSpec(strings.TrimSuffix(conversion, verb)) || strings.Contains(verb, "%") || verb == "" || strings.IndexByte("eEfFgG", verb[0]) < 0 {
		return fmt.Errorf("invalid format %q: expected one %%e, %%f or %%g", format)
	}
	return nil
}

// typedWidth is the width of a number with so many decimal places, its leading zeros included.
func typedWidth(number string, places int) int {
	whole, _, _ := strings.Cut(strings.TrimPrefix(number, "+"), ".")
	if whole == "" || whole == "-" {
		whole += "0"
	}
	return len(whole) + places + min(places, 1)
}

// withPrecision gives the conversion of a checked format C's default precision, which Go's %g lacks.
func withPrecision(format string) string {
	start := strings.Index(strings.ReplaceAll(format, "%%", "__"), "%") + 1
	verb := len(format) - len(strings.TrimLeft(format[start:], "-+ 0#.123456789"))
	if strings.Contains(format[start:verb], ".") {
		return format
	}
	return format[:verb] + ".6" + format[verb:]
}

// roundInwards corrects a last number whose extra decimals were cut off, if that moved it
// in the direction of the step: the sequence must not pass it.
func roundInwards(last string, places int, step int64) int64 {
	_, fraction, _ := strings.Cut(last, ".")
	exact := strings.Trim(fraction[min(places, len(fraction)):], "0") == ""
	negative := strings.HasPrefix(last, "-")
	switch {
	case exact:
		return 0
	case negative && step > 0:
		return -1
	case !negative && step < 0:
		return 1
	}
	return 0
}
