// Package issue prints what a console shows before anybody has logged in (issue(5)): the
// text of /etc/issue with its escapes filled in. getty is its caller.
package issue

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

// Facts are what the escapes stand for.
type Facts struct {
	Plain   map[byte]string                       // \l the terminal, \n the host, \s \r \v \m as uname has them
	Address func(card string, version int) string // \4 \6 \4{eth0} \6{eth0}; card may be empty
	OS      func(name string) string              // \S \S{VERSION}: out of os-release; name may be empty
}

// Read puts together the text of a node: etc/issue, then the files *.issue of
// etc/issue.d and run/issue.d, sorted by name. Of two with the same name, the one in etc
// counts. What is not there adds nothing.
func Read(root fs.FS) string {
	text, _ := fs.ReadFile(root, "etc/issue")
	files := map[string]string{}
	for _, dir := range []string{"run/issue.d", "etc/issue.d"} {
		found, _ := fs.Glob(root, dir+"/*.issue")
		for _, file := range found {
			files[path.Base(file)] = file
		}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		more, _ := fs.ReadFile(root, files[name])
		text = append(text, more...)
	}
	return string(text)
}

// Expand fills the escapes in. One that it does not know stays as it is.
func (f Facts) Expand(text string) string {
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(text, `\`)
		b.WriteString(before)
		if !found || rest == "" {
			return b.String()
		}
		escape := rest[0]
		text = rest[1:]
		switch escape {
		case '4', '6':
			b.WriteString(f.Address(argument(&text), int(escape-'0')))
		case 'S':
			b.WriteString(f.OS(argument(&text)))
		case 'e':
			b.WriteByte(0x1b)
		case '\\':
			b.WriteByte('\\')
		default:
			value, known := f.Plain[escape]
			if !known {
				value = `\` + string(escape)
			}
			b.WriteString(value)
		}
	}
}

// argument takes "{eth0}" from the beginning of text, where there is one.
func argument(text *string) string {
	if !strings.HasPrefix(*text, "{") {
		return ""
	}
	inner, after, closed := strings.Cut((*text)[1:], "}")
	if !closed {
		return ""
	}
	*text = after
	return inner
}
