// Package quote writes file names so that a shell reads them back as they are, in the
// style of GNU ls: plain where that is enough, else 'in quotes', with $'\n' for what a
// terminal cannot show.
package quote

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Needed quotes a name only when a shell would read it as something else.
func Needed(name string) string {
	if name != "" && !strings.ContainsFunc(name, isSpecial) && !strings.ContainsAny(name[:1], "#~") && name != "{" && name != "}" {
		return name
	}
	return Always(name)
}

func isSpecial(r rune) bool {
	return strings.ContainsRune(" !\"$&'()*;<=>?[\\^`|", r) || r == utf8.RuneError || !unicode.IsPrint(r)
}

// Always puts a name in quotes.
func Always(name string) string {
	if strings.Contains(name, "'") && !strings.ContainsAny(name, "\"$`\\!") && !strings.ContainsFunc(name, hidden) {
		return `"` + name + `"`
	}
	var out strings.Builder
	escaped := false // inside $'...', not '...'
	out.WriteByte('\'')
	for i := 0; i < len(name); {
		r, length := utf8.DecodeRuneInString(name[i:])
		escape := ""
		switch {
		case r == utf8.RuneError && length == 1:
			escape = fmt.Sprintf(`\%03o`, name[i])
		case hidden(r):
			escape = escapeOf(name[i : i+length])
		}
		switch {
		case escape != "" && !escaped:
			out.WriteString("'$'")
			escaped = true
		case escape == "" && escaped:
			out.WriteString("''")
			escaped = false
		}
		switch {
		case escape != "":
			out.WriteString(escape)
		case r == '\'':
			out.WriteString(`'\''`)
		default:
			out.WriteString(name[i : i+length])
		}
		i += length
	}
	out.WriteByte('\'')
	return out.String()
}

// Escaped writes a name on one line without quotes, as GNU tar does: backslashes, control characters and bytes that
// are not UTF-8 get the escapes of C.
func Escaped(name string) string {
	mayNeedEscape := func(r rune) bool { return r == '\\' || r == utf8.RuneError || unicode.IsControl(r) }
	if !strings.ContainsFunc(name, mayNeedEscape) {
		return name
	}
	var out strings.Builder
	for name != "" {
		r, length := utf8.DecodeRuneInString(name)
		switch {
		case r == '\\':
			out.WriteString(`\\`)
		case r == utf8.RuneError && length == 1, unicode.IsControl(r):
			out.WriteString(escapeOf(name[:length]))
		default:
			out.WriteRune(r)
		}
		name = name[length:]
	}
	return out.String()
}

func hidden(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }

func escapeOf(bytes string) string {
	if i := strings.IndexByte("\a\b\t\n\v\f\r", bytes[0]); i >= 0 {
		return `\` + "abtnvfr"[i:i+1]
	}
	var out strings.Builder
	for i := range len(bytes) {
		fmt.Fprintf(&out, `\%03o`, bytes[i])
	}
	return out.String()
}
