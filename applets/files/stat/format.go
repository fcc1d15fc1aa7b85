package stat

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/tools/printf"
)

type (
	octal uint64
	hex   uint64
)

// expand replaces each directive, "%" flags width precision letters, by its value.
func expand(format string, value func(string) any) (string, error) {
	var out strings.Builder
	for {
		text, rest, found := strings.Cut(format, "%")
		out.WriteString(text)
		if !found {
			return out.String(), nil
		}
		if strings.HasPrefix(rest, "%") {
			out.WriteByte('%')
			format = rest[1:]
			continue
		}
		letter := strings.IndexFunc(rest, func(r rune) bool { return !strings.ContainsRune("-+ #0123456789.'", r) })
		if letter < 0 {
			return "", cli.Usagef("invalid format: the last directive is incomplete")
		}
		flags, end := strings.ReplaceAll(rest[:letter], "'", ""), letter+1
		if strings.IndexByte("HL", rest[letter]) >= 0 && end < len(rest) {
			end++
		}
		if !printf.ValidSpec(flags) {
			return "", cli.Usagef("invalid directive %%%s", rest[:end])
		}
		directive := rest[letter:end]
		written := write(flags, value(directive))
		if written == "" && value(directive) == nil {
			return "", cli.Usagef("unknown directive %%%s", directive)
		}
		out.WriteString(written)
		format = rest[end:]
	}
}

func write(flags string, value any) string {
	switch v := value.(type) {
	case string:
		return fmt.Sprintf("%"+strings.Trim(flags, "+ #0")+"s", v)
	case uint64:
		return fmt.Sprintf("%"+flags+"d", v)
	case octal:
		return fmt.Sprintf("%"+flags+"o", v)
	case hex:
		return fmt.Sprintf("%"+flags+"x", v)
	case time.Time: // seconds since 1970; a precision asks for decimals
		width, digits, fraction := strings.Cut(flags, ".")
		if !fraction {
			return fmt.Sprintf("%"+flags+"d", v.Unix())
		}
		decimals, err := strconv.Atoi(digits)
		if err != nil || decimals > 9 {
			decimals = 9
		}
		nanoseconds := fmt.Sprintf("%09d", v.Nanosecond())
		return fmt.Sprintf("%"+width+"s", strings.TrimSuffix(fmt.Sprintf("%d.%s", v.Unix(), nanoseconds[:decimals]), "."))
	}
	return ""
}

// unescape reads what --printf takes beside directives: \n, \t, \\, \0 and octal codes.
func unescape(text string) string {
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' || i+1 == len(text) {
			out.WriteByte(text[i])
			continue
		}
		i++
		if letter := strings.IndexByte(`abfnrtv\"e`, text[i]); letter >= 0 {
			out.WriteByte("\a\b\f\n\r\t\v\\\"\x1b"[letter])
			continue
		}
		from, base, digits := i, 8, "01234567"
		if text[i] == 'x' {
			from, base, digits = i+1, 16, "0123456789abcdefABCDEF"
		}
		end := min(i+3, len(text)-len(strings.TrimLeft(text[from:], digits)))
		if code, err := strconv.ParseUint(text[from:end], base, 16); err == nil {
			out.WriteByte(byte(code))
			i = end - 1
			continue
		}
		out.WriteByte(text[i])
	}
	return out.String()
}
