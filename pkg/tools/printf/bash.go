package printf

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Bash selects the dialect of bash's builtin: it has %(LAYOUT)T and more escapes, and \c ends
// the output only in an argument of %b.
type Bash struct {
	Quote func(text string) string                   // for %q
	Time  func(layout string, when time.Time) string // for %(LAYOUT)T, as strftime(3)
}

// An escaper reads the escape at the start of text, which is a format or, with argument, an operand of %b.
type escaper func(text string, argument bool) (meaning string, size int)

func (p *Printer) escaper() escaper {
	if p.Bash != nil {
		return BashEscape
	}
	return escape
}

func (p *Printer) quoter() func(string) string {
	if p.Bash != nil {
		return p.Bash.Quote
	}
	return quote
}

// BashUnescape is Unescape for bash's echo -e.
func BashUnescape(text string) (plain string, stop bool) { return unescape(text, BashEscape) }

// BashEscape returns the meaning and the length of the escape at the start of text, which must
// start with a backslash. argument selects the rules of echo -e and %b over those of a format.
func BashEscape(text string, argument bool) (meaning string, size int) {
	switch {
	case strings.HasPrefix(text, `\E`):
		return "\x1b", 2
	case len(text) < 2 || !strings.Contains(`"'?`, text[1:2]):
		return escape(text, argument)
	case argument:
		return text[:2], 2
	}
	return text[1:2], 2
}

// time prints the "(LAYOUT)T" at the start of format. Without an argument, or with -1, it prints the current time.
func (p *Printer) time(spec, format string) (size int, err error) {
	layout, _, ok := strings.Cut(format[1:], ")T")
	if !ok {
		return 0, errors.New("missing )T after %(")
	}
	when, given := time.Now(), len(p.args) > 0
	if seconds := p.integer(p.next()); given && seconds != -1 {
		when = time.Unix(seconds, 0)
	}
	_, err = fmt.Fprintf(p.Out, spec+"s", p.Bash.Time(cmp.Or(layout, "%X"), when))
	return len("()T") + len(layout), err
}
