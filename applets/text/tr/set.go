package tr

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// class tells whether a byte belongs to a class of POSIX, in the C locale.
func class(name string) func(b byte) bool {
	between := func(low, high byte) func(byte) bool {
		return func(b byte) bool { return b >= low && b <= high }
	}
	upper, lower, digit, graph := between('A', 'Z'), between('a', 'z'), between('0', '9'), between('!', '~')
	alnum := func(b byte) bool { return upper(b) || lower(b) || digit(b) }
	return map[string]func(byte) bool{
		"alnum":  alnum,
		"alpha":  func(b byte) bool { return upper(b) || lower(b) },
		"blank":  func(b byte) bool { return b == ' ' || b == '\t' },
		"cntrl":  func(b byte) bool { return b < ' ' || b == 0x7f },
		"digit":  digit,
		"graph":  graph,
		"lower":  lower,
		"print":  between(' ', '~'),
		"punct":  func(b byte) bool { return graph(b) && !alnum(b) },
		"space":  func(b byte) bool { return b == ' ' || b >= '\t' && b <= '\r' },
		"upper":  upper,
		"xdigit": func(b byte) bool { return digit(b) || b >= 'a' && b <= 'f' || b >= 'A' && b <= 'F' },
	}[name]
}

// parse reads a set: characters, ranges, escapes, [:class:], [=x=], and [x*n], which
// without a number fills the set up to size.
func parse(text string, size int) (set []byte, err error) {
	filler, fillAt := byte(0), -1
	for text != "" {
		if rest, ok := strings.CutPrefix(text, "[:"); ok {
			if name, rest, ok := strings.Cut(rest, ":]"); ok {
				in := class(name)
				if in == nil {
					return nil, cli.Usagef("unknown character class [:%s:]", name)
				}
				for b := range 256 {
					if in(byte(b)) {
						set = append(set, byte(b))
					}
				}
				text = rest
				continue
			}
		}
		if len(text) >= 5 && strings.HasPrefix(text, "[=") && text[3:5] == "=]" {
			set = append(set, text[2])
			text = text[5:]
			continue
		}
		if text[0] == '[' {
			if b, count, rest, ok := repeated(text[1:]); ok {
				if text = rest; count == 0 {
					filler, fillAt = b, len(set)
				} else {
					set = append(set, bytes.Repeat([]byte{b}, count)...)
				}
				continue
			}
		}
		var low byte
		low, text = character(text)
		high := low
		if len(text) > 1 && text[0] == '-' {
			high, text = character(text[1:])
			if high < low {
				return nil, cli.Usagef("invalid range %c-%c: the end precedes the start", low, high)
			}
		}
		for b := int(low); b <= int(high); b++ {
			set = append(set, byte(b))
		}
	}
	if fillAt >= 0 && size > len(set) {
		fill := bytes.Repeat([]byte{filler}, size-len(set))
		set = append(set[:fillAt:fillAt], append(fill, set[fillAt:]...)...)
	}
	return set, nil
}

// repeated reads what follows the bracket of [x*n].
func repeated(text string) (b byte, count int, rest string, ok bool) {
	if text == "" {
		return 0, 0, "", false
	}
	b, text = character(text)
	if text, ok = strings.CutPrefix(text, "*"); !ok {
		return 0, 0, "", false
	}
	digits, rest, ok := strings.Cut(text, "]")
	if !ok {
		return 0, 0, "", false
	}
	if digits == "" {
		return b, 0, rest, true
	}
	base := 10
	if digits[0] == '0' {
		base = 8
	}
	n, err := strconv.ParseUint(digits, base, 16)
	return b, int(n), rest, err == nil
}

// character reads one character, which may be written with a backslash.
func character(text string) (b byte, rest string) {
	if text[0] != '\\' || len(text) == 1 {
		return text[0], text[1:]
	}
	digits := 1
	for digits < len(text) && digits < 4 && text[digits] >= '0' && text[digits] <= '7' {
		digits++
	}
	for ; digits > 1; digits-- {
		if value, err := strconv.ParseUint(text[1:digits], 8, 8); err == nil {
			return byte(value), text[digits:]
		}
	}
	if i := strings.IndexByte("abfnrtv", text[1]); i >= 0 {
		return "\a\b\f\n\r\t\v"[i], text[2:]
	}
	return text[1], text[2:]
}
