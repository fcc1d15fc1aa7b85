// Package printf prints as the tool printf does: a format, again and again until its
// arguments are used up. The applets printf and echo use it, and so do the shell's builtins.
package printf

import (
	"bufio"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A Printer prints formats.
type Printer struct {
	Out  *bufio.Writer
	Warn func(error) // told of arguments that are no numbers; the printing goes on
	Bash *Bash       // nil: as the program of GNU coreutils
	args []string
	used bool // the format has taken an argument
}

// Print prints format with args. An error is about the format.
func (p *Printer) Print(format string, args []string) error {
	for p.args = args; ; {
		p.used = false
		stop, err := p.once(format)
		if err != nil || stop || len(p.args) == 0 || !p.used {
			return err
		}
	}
}

func (p *Printer) once(format string) (stop bool, err error) {
	for format != "" {
		switch {
		case strings.HasPrefix(format, "%%"):
			p.Out.WriteByte('%')
			format = format[2:]
		case format[0] == '%':
			length, stop, err := p.conversion(format)
			if err != nil || stop {
				return stop, err
			}
			format = format[length:]
		case strings.HasPrefix(format, `\c`) && p.Bash == nil:
			return true, nil
		case format[0] == '\\':
			meaning, size := p.escaper()(format, false)
			p.Out.WriteString(meaning)
			format = format[size:]
		default:
			p.Out.WriteByte(format[0])
			format = format[1:]
		}
	}
	return false, nil
}

func (p *Printer) next() string {
	p.used = true
	if len(p.args) == 0 {
		return ""
	}
	arg := p.args[0]
	p.args = p.args[1:]
	return arg
}

// conversion prints what stands for the conversion at the start of format.
func (p *Printer) conversion(format string) (length int, stop bool, err error) {
	i := 1
	for i < len(format) && strings.IndexByte("-+ 0#'", format[i]) >= 0 {
		i++
	}
	spec := "%" + strings.ReplaceAll(format[1:i], "'", "")
	number := func() {
		if i < len(format) && format[i] == '*' {
			i++
			spec += strconv.FormatInt(p.integer(p.next()), 10)
			return
		}
		for ; i < len(format) && format[i] >= '0' && format[i] <= '9'; i++ {
			spec += format[i : i+1]
		}
	}
	number()
	precise := i < len(format) && format[i] == '.'
	if precise {
		spec += "."
		i++
		number()
	}
	if before, _, negative := strings.Cut(spec, ".-"); negative { // as if there were no precision
		spec, precise = before, false
	}
	for i < len(format) && strings.IndexByte("hlLjzt", format[i]) >= 0 {
		i++
	}
	if i == len(format) {
		return 0, false, fmt.Errorf("incomplete conversion %s", format)
	}
	if !ValidSpec(spec[1:]) {
		return 0, false, fmt.Errorf("the width or precision of %s is too large", format[:i+1])
	}
	verb := format[i]
	if strings.IndexByte("sqcb(", verb) >= 0 { // text is never padded with zeros
		spec = withoutFlags(spec, "0")
	}
	if verb == '(' && p.Bash != nil {
		size, err := p.time(spec, format[i:])
		return i + size, false, err
	}
	switch verb {
	case 'd', 'i':
		fmt.Fprintf(p.Out, spec+"d", p.signed(p.next()))
	case 'u', 'o', 'x', 'X':
		p.Out.WriteString(unsigned(spec, verb, uint64(p.integer(p.next()))))
	case 'e', 'E', 'f', 'F', 'g', 'G':
		if !precise {
			spec += ".6"
		}
		p.Out.WriteString(floating(spec, verb, p.float(p.next())))
	case 's':
		fmt.Fprintf(p.Out, spec+"s", p.next())
	case 'c':
		text := p.next() + "\x00" // which an empty operand prints
		_, size := utf8.DecodeRuneInString(text)
		fmt.Fprintf(p.Out, spec+"s", text[:size])
	case 'b':
		var text string
		text, stop = unescape(p.next(), p.escaper())
		fmt.Fprintf(p.Out, spec+"s", text)
	case 'q':
		fmt.Fprintf(p.Out, spec+"s", p.quoter()(p.next()))
	default:
		return 0, false, fmt.Errorf("unknown conversion %s", format[:i+1])
	}
	return i + 1, stop, nil
}

// quote writes text so that a shell reads it as one word.
func quote(text string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("_-./:@%+,=", r)
	}
	if text != "" && strings.TrimFunc(text, plain) == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
