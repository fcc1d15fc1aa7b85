package quadlet

import (
	"fmt"
	"path/filepath"
	"strings"
)

// A File is a unit file: systemd's syntax, in which a key may stand more than once.
type File struct {
	Path   string
	lines  []line
	doubts []doubt
}

// A line is an assignment. Its number is 0 for a key that the file lacks.
type line struct {
	number              int
	section, key, value string
	path                string
}

// A doubt is about a line that podman and systemd read differently.
type doubt struct {
	line
	text string
}

// Parse reads a unit file. Later files with the same path (name.container.d/*.conf) can be
// added to it.
func Parse(path, text string) (*File, error) {
	f := &File{Path: path}
	return f, f.Add(path, text)
}

// Add reads a drop-in.
func (f *File) Add(path, text string) error {
	rows := strings.Split(strings.TrimSuffix(strings.TrimPrefix(text, "\ufeff"), "\n"), "\n")
	section := ""
	for i := 0; i < len(rows); {
		if row := strings.TrimSpace(rows[i]); row == "" || isComment(row) {
			i++
			continue
		}
		whole, count, warning := continued(rows[i:])
		key, value, assigns := strings.Cut(whole, "=")
		l := line{i + 1, section, strings.TrimSpace(key), strings.TrimSpace(value), path}
		switch {
		case strings.HasPrefix(whole, "[") && strings.HasSuffix(whole, "]"):
			section = whole[1 : len(whole)-1]
		case assigns && section != "" && l.key != "":
			f.lines = append(f.lines, l)
		default:
			return fmt.Errorf("%s:%d: cannot read %.80q: it is neither [Section] nor Key=value in a section", path, l.number, whole)
		}
		if warning != "" {
			f.doubts = append(f.doubts, doubt{l, warning})
		}
		i += count
	}
	return nil
}

func isComment(row string) bool { return strings.HasPrefix(row, "#") || strings.HasPrefix(row, ";") }

// continued joins the first row with those that continue it, and returns how many it has used.
// As in podman, nothing replaces a backslash, and comments and empty rows are skipped. But a row
// after an empty one must be indented: a stray backslash must not swallow a Volume= or a section.
func continued(rows []string) (whole string, count int, warning string) {
	const stray = "the value ends with a backslash, at which podman would drop it or join it with the next setting; remove the backslash"
	const joined = "no space precedes a backslash, so two words become one; add the space, or remove the indentation after it"
	var text strings.Builder
	afterEmptyRow := false
	for i, raw := range rows {
		row := strings.TrimSpace(raw)
		if row == "" || isComment(row) {
			afterEmptyRow = afterEmptyRow || row == ""
			continue
		}
		isIndented := !strings.HasPrefix(raw, row)
		if afterEmptyRow && !isIndented {
			return text.String(), i, stray
		}
		if isIndented && endsInWord(text.String()) {
			warning = joined
		}
		row, continues := strings.CutSuffix(row, `\`)
		text.WriteString(row)
		if !continues || i == len(rows)-1 {
			return text.String(), i + 1, warning
		}
		afterEmptyRow = false
	}
	return text.String(), len(rows), stray
}

// endsInWord is false after a separator, and after a quote that follows one.
func endsInWord(text string) bool {
	if strings.HasSuffix(text, `"`) || strings.HasSuffix(text, "'") {
		text = text[:len(text)-1]
	}
	return text != "" && !strings.ContainsAny(text[len(text)-1:], " \t=,")
}

// all returns the lines of a key. An empty one takes back those before, as with systemd.
func (f *File) all(section, key string) (lines []line) {
	for _, l := range f.lines {
		if l.section != section || l.key != key {
			continue
		}
		if l.value == "" {
			lines = nil
		} else {
			lines = append(lines, l)
		}
	}
	return lines
}

// last returns the line that counts where there can be one value, without double quotes around that.
func (f *File) last(section, key string) (found line) {
	for _, l := range f.lines {
		if l.section == section && l.key == key {
			found = l
		}
	}
	if isQuoted(found.value) {
		found.value = found.value[1 : len(found.value)-1]
	}
	return found
}

func isQuoted(value string) bool {
	return len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"'
}

// kind is "container", and stem "web", for web.container.
func (f *File) kind() string { return strings.TrimPrefix(filepath.Ext(f.Path), ".") }
func (f *File) stem() string { return strings.TrimSuffix(filepath.Base(f.Path), filepath.Ext(f.Path)) }
