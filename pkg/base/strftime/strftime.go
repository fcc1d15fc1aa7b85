// Package strftime writes times as strftime(3) does in the C locale, with the extensions
// of GNU date: %-d, %_d, %^a, %10Y, %N, %:z. date, ls, stat, find and touch use it.
package strftime

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// composite conversions stand for a format of their own.
func composite(verb byte) string {
	switch verb {
	case 'c':
		return "%a %b %e %H:%M:%S %Y"
	case 'D', 'x':
		return "%m/%d/%y"
	case 'F':
		return "%Y-%m-%d"
	case 'R':
		return "%H:%M"
	case 'r':
		return "%I:%M:%S %p"
	case 'T', 'X':
		return "%H:%M:%S"
	}
	return ""
}

// List writes t as a long list of files does: without the hour when it is older than half
// a year or lies ahead of now (POSIX, ls).
func List(t, now time.Time) string {
	const halfYear = 31556952 / 2 * time.Second
	if t.After(now) || t.Before(now.Add(-halfYear)) {
		return t.Format("Jan _2  ") + strconv.Itoa(t.Year())
	}
	return t.Format("Jan _2 15:04")
}

// Format writes t in its own time zone. What is no conversion is copied.
func Format(format string, t time.Time) string {
	var out strings.Builder
	for i := 0; i < len(format); i++ {
		if format[i] != '%' {
			out.WriteByte(format[i])
			continue
		}
		conversion, length := parse(format[i+1:])
		if text, ok := conversion.write(t); ok {
			out.WriteString(text)
			i += length
		} else {
			out.WriteByte('%')
		}
	}
	return out.String()
}

// A conversion is what follows a percent sign: flags, width, colons, verb.
type conversion struct {
	pad    byte // '0', '_' (blank), '-' (none), or 0 for the verb's own
	upper  bool
	swap   bool
	width  int
	colons int
	verb   byte
}

func parse(text string) (c conversion, length int) {
	i := 0
flags:
	for ; i < len(text); i++ {
		switch text[i] {
		case '-', '_', '0':
			c.pad = text[i]
		case '^':
			c.upper = true
		case '#':
			c.swap = true
		default:
			break flags
		}
	}
	for ; i < len(text) && text[i] >= '0' && text[i] <= '9' && c.width < 1000; i++ {
		c.width = c.width*10 + int(text[i]-'0')
	}
	for ; i < len(text) && text[i] == ':'; i++ {
		c.colons++
	}
	if i < len(text) && (text[i] == 'E' || text[i] == 'O') && i+1 < len(text) {
		i++ // other calendars and digits: the C locale has none
	}
	if i == len(text) {
		return conversion{}, 0
	}
	c.verb = text[i]
	return c, i + 1
}

func (c conversion) write(t time.Time) (string, bool) {
	if format := composite(c.verb); format != "" {
		return c.text(Format(format, t)), true
	}
	isoYear, week := t.ISOWeek()
	hour12 := (t.Hour()+11)%12 + 1
	sunday := int(t.Weekday())
	monday := (sunday + 6) % 7
	switch c.verb {
	case '%':
		return "%", true
	case 'n':
		return "\n", true
	case 't':
		return "\t", true
	case 'A':
		return c.text(t.Weekday().String()), true
	case 'a':
		return c.text(t.Weekday().String()[:3]), true
	case 'B':
		return c.text(t.Month().String()), true
	case 'b', 'h':
		return c.text(t.Month().String()[:3]), true
	case 'p':
		return c.lowered(t.Format("PM")), true
	case 'P':
		return c.text(t.Format("pm")), true
	case 'Z':
		return c.lowered(t.Format("MST")), true
	case 'z':
		return c.zone(t), c.colons < 4
	case 'C':
		return c.number(t.Year()/100, 2, '0'), true
	case 'd':
		return c.number(t.Day(), 2, '0'), true
	case 'e':
		return c.number(t.Day(), 2, '_'), true
	case 'G':
		return c.number(isoYear, 4, '0'), true
	case 'g':
		return c.number(isoYear%100, 2, '0'), true
	case 'H':
		return c.number(t.Hour(), 2, '0'), true
	case 'I':
		return c.number(hour12, 2, '0'), true
	case 'j':
		return c.number(t.YearDay(), 3, '0'), true
	case 'k':
		return c.number(t.Hour(), 2, '_'), true
	case 'l':
		return c.number(hour12, 2, '_'), true
	case 'M':
		return c.number(t.Minute(), 2, '0'), true
	case 'm':
		return c.number(int(t.Month()), 2, '0'), true
	case 'N':
		return c.nanoseconds(t), true
	case 'q':
		return c.number((int(t.Month())+2)/3, 1, '0'), true
	case 'S':
		return c.number(t.Second(), 2, '0'), true
	case 's':
		return c.number(int(t.Unix()), 1, '0'), true
	case 'U':
		return c.number((t.YearDay()+6-sunday)/7, 2, '0'), true
	case 'u':
		return c.number(monday+1, 1, '0'), true
	case 'V':
		return c.number(week, 2, '0'), true
	case 'W':
		return c.number((t.YearDay()+6-monday)/7, 2, '0'), true
	case 'w':
		return c.number(sunday, 1, '0'), true
	case 'Y':
		return c.number(t.Year(), 1, '0'), true
	case 'y':
		return c.number(t.Year()%100, 2, '0'), true
	}
	return "", false
}

func (c conversion) text(text string) string {
	if c.upper || c.swap {
		text = strings.ToUpper(text)
	}
	fill := " "
	if c.pad == '0' {
		fill = "0"
	}
	if c.pad == '-' {
		return text
	}
	return strings.Repeat(fill, max(0, c.width-len(text))) + text
}

// lowered is for words in capitals, which # turns into small letters.
func (c conversion) lowered(text string) string {
	if c.swap {
		c.swap, text = false, strings.ToLower(text)
	}
	return c.text(text)
}

func (c conversion) number(n, width int, pad byte) string {
	if c.pad != 0 {
		pad = c.pad
	}
	width = max(width, c.width)
	switch pad {
	case '-':
		return strconv.Itoa(n)
	case '_':
		return fmt.Sprintf("%*d", width, n)
	}
	return fmt.Sprintf("%0*d", width, n)
}

// nanoseconds are a fraction: a width cuts digits off at the right.
func (c conversion) nanoseconds(t time.Time) string {
	digits := fmt.Sprintf("%09d", t.Nanosecond())
	if c.width > 0 && c.width < 9 {
		return digits[:c.width]
	}
	return digits + strings.Repeat("0", max(0, c.width-9))
}

func (c conversion) zone(t time.Time) string {
	_, offset := t.Zone()
	sign := '+'
	if offset < 0 {
		sign, offset = '-', -offset
	}
	h, m, s := offset/3600, offset/60%60, offset%60
	switch {
	case c.colons == 1:
		return fmt.Sprintf("%c%02d:%02d", sign, h, m)
	case c.colons == 2, c.colons == 3 && s != 0:
		return fmt.Sprintf("%c%02d:%02d:%02d", sign, h, m, s)
	case c.colons == 3 && m != 0:
		return fmt.Sprintf("%c%02d:%02d", sign, h, m)
	case c.colons == 3:
		return fmt.Sprintf("%c%02d", sign, h)
	}
	return fmt.Sprintf("%c%02d%02d", sign, h, m)
}
