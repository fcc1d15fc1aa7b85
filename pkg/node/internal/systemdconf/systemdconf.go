// Package systemdconf finds the mistakes in systemd's configuration files that systemd itself
// only logs: it skips a line that it does not understand, and carries on. Package plan calls it,
// so that a config's author learns of them before a node boots. It checks every key, but only
// the values that people often get wrong.
package systemdconf

import (
	"fmt"
	"slices"
	"strings"
)

// A Program reads one family of files.
type Program string

// The programs that directives.txt describes.
const (
	Manager   Program = "systemd"           // units and their drop-ins
	Networkd  Program = "systemd-networkd"  // .network and .netdev
	Udevd     Program = "systemd-udevd"     // .link
	Journald  Program = "systemd-journald"  // journald.conf
	Timesyncd Program = "systemd-timesyncd" // timesyncd.conf
)

// A Setting is a line KEY=VALUE, joined with its continuation lines. Key is "" for a line
// without an equals sign, and Value is then the whole line.
type Setting struct {
	Section, Key, Value string
	Line                int
}

// Settings are those of a file, or of a file and then its drop-ins.
type Settings []Setting

// Parse reads the syntax of systemd.syntax(7).
func Parse(text []byte) Settings {
	var list Settings
	var pending strings.Builder
	section, number, first := "", 0, 0
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff") + "\n\n") {
		number++
		line = strings.TrimRight(line, "\r\n")
		if start := strings.TrimLeft(line, " \t"); start != "" && strings.Contains("#;", start[:1]) {
			continue
		}
		if pending.Len() == 0 {
			first = number
		}
		backslashes := len(line) - len(strings.TrimRight(line, `\`))
		if backslashes%2 == 1 {
			pending.WriteString(line[:len(line)-1] + " ")
			continue
		}
		line = strings.Trim(pending.String()+line, " \t")
		pending.Reset()
		key, value, isAssignment := strings.Cut(line, "=")
		switch {
		case line == "":
		case line[0] == '[' && line[len(line)-1] == ']':
			section = line[1 : len(line)-1]
		case isAssignment:
			list = append(list, Setting{section, strings.Trim(key, " \t"), strings.Trim(value, " \t"), first})
		default:
			list = append(list, Setting{section, "", line, first})
		}
	}
	return list
}

// Values returns the assignments to a key since the last empty one, which resets it.
func (list Settings) Values(section, key string) []string {
	var values []string
	for _, s := range list {
		switch {
		case s.Section != section || s.Key != key:
		case s.Value == "":
			values = nil
		default:
			values = append(values, s.Value)
		}
	}
	return values
}

// Last returns the value of a key that takes only one, or "".
func (list Settings) Last(section, key string) string {
	values := list.Values(section, key)
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// Words returns the items of a key that takes lists.
func (list Settings) Words(section, key string) []string {
	return strings.Fields(strings.Join(list.Values(section, key), " "))
}

// Has reports whether a section has a setting.
func (list Settings) Has(section string) bool {
	return slices.ContainsFunc(list, func(s Setting) bool { return s.Section == section })
}

// A Problem is a line that will not do what it says.
type Problem struct {
	Line int
	Text string
}

// MaxProblems is the most that Check returns for one file.
const MaxProblems = 20

// Check returns the problems of one file. sections are those that the file may have, or nil for
// all that the program knows.
func Check(program Program, list Settings, sections []string) []Problem {
	known := directives()[program]
	if sections == nil {
		sections = known.sections()
	}
	var problems []Problem
	reported := map[string]bool{} // sections that are skipped as a whole
	for _, s := range list {
		isExtension := strings.HasPrefix(s.Section, "X-") || strings.HasPrefix(s.Key, "X-")
		text := ""
		switch {
		case isExtension || reported[s.Section]:
		case s.Section == "":
			text = fmt.Sprintf("%s skips the lines before the first [Section]", program)
			reported[s.Section] = true
		case !slices.Contains(sections, s.Section):
			text = fmt.Sprintf("%s skips the section [%.40s], which this kind of file does not have%s", program, s.Section, suggest(s.Section, sections))
			reported[s.Section] = true
		case s.Key == "":
			text = fmt.Sprintf("%s skips %.40q, which is not KEY=VALUE; does the line before it lack a backslash at its very end?", program, s.Value)
		case !slices.Contains(known[s.Section], s.Key):
			text = fmt.Sprintf("%s skips %.40s=, which is not a key of [%s]%s", program, s.Key, s.Section, known.hint(s, sections))
		default:
			text = checkValue(program, s)
		}
		if text != "" {
			problems = append(problems, Problem{s.Line, text})
		}
		if len(problems) == MaxProblems {
			break
		}
	}
	return problems
}
