package shell

import (
	"bufio"
	"cmp"
	"errors"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/date"
	"github.com/corebox-os/corebox/pkg/base/strftime"
	"github.com/corebox-os/corebox/pkg/tools/printf"
)

// formatIn prints as bash's printf does. The text comes with any error, as it is printed all the same.
func formatIn(zone func() *time.Location, args []string) (string, error) {
	if len(args) == 0 {
		return "", errors.New("missing format")
	}
	var text strings.Builder
	var warning error
	p := printf.Printer{
		Out:  bufio.NewWriterSize(&text, 64),
		Warn: func(err error) { warning = err },
		Bash: &printf.Bash{
			Quote: backslashQuote,
			Time:  func(layout string, when time.Time) string { return strftime.Format(layout, when.In(zone())) },
		},
	}
	err := errors.Join(p.Print(args[0], args[1:]), p.Out.Flush())
	return text.String(), cmp.Or(err, warning)
}

// escape takes one escape of $'...' or of a prompt from the start of s.
func escape(s string) (text, rest string) {
	text, size := printf.BashEscape(s, false)
	return text, s[size:]
}

// backslashQuote quotes as bash's %q does.
func backslashQuote(s string) string {
	if s == "" || !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return quote(s)
	}
	var out strings.Builder
	for i, r := range s {
		if strings.ContainsRune(" !\"$&'()*,;<>?[\\]^`{|}~", r) || i == 0 && r == '#' {
			out.WriteByte('\\')
		}
		out.WriteRune(r)
	}
	return out.String()
}

// zone is the time zone that a program started by the shell would have.
func (sh *Shell) zone() *time.Location {
	if v := sh.vars.get("TZ"); v.Exported && v.Set {
		return date.Zone(v.Str)
	}
	return date.Zone("/etc/localtime")
}
