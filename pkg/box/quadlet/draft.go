package quadlet

import (
	"fmt"
	slashpath "path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A draft is a service on its way. Its methods record what is wrong with a line and go on, so
// that one check names all of a file's mistakes.
type draft struct {
	*File
	set         set
	section     string   // such as Container
	needs       []string // services
	directories []string // of the host
	own         []string // lines for [Service]
	wrapper     []string // a command that runs box
	options     []string // of the verb that makes the container, volume, network or image

	warnings []string
	failures []error
}

func (d *draft) position(l line) string {
	switch {
	case l.number == 0:
		return ""
	case l.path == d.Path:
		return fmt.Sprintf("line %d: ", l.number)
	}
	return fmt.Sprintf("%s, line %d: ", l.path, l.number)
}

func (d *draft) warn(l line, format string, args ...any) {
	d.warnings = lists.AppendNew(d.warnings, d.Path+": "+d.position(l)+fmt.Sprintf(format, args...))
}

// fail keeps the file from becoming a service.
func (d *draft) fail(l line, format string, args ...any) {
	err := fmt.Errorf("%s%w", d.position(l), fmt.Errorf(format, args...))
	if !slices.ContainsFunc(d.failures, func(other error) bool { return other.Error() == err.Error() }) {
		d.failures = append(d.failures, err)
	}
}

// The following methods read a key of the file's own section, each in one of podman's ways.

// one returns the last value, without double quotes around it.
func (d *draft) one(key string) []line {
	if l := d.last(d.section, key); l.value != "" {
		return []line{l}
	}
	return nil
}

// oneOrEmpty is one for a key to which an empty value means something.
func (d *draft) oneOrEmpty(key string) []line {
	if l := d.last(d.section, key); l.number != 0 {
		return []line{l}
	}
	return nil
}

// value is the text of one, or "".
func (d *draft) value(key string) string { return d.last(d.section, key).value }

// each returns every value as it is.
func (d *draft) each(key string) []line {
	lines := d.all(d.section, key)
	for _, l := range lines {
		if isQuoted(l.value) {
			d.warn(l, "the quotes are a part of the value of %s=, as in podman; remove them", key)
		}
	}
	return lines
}

// list returns the words of all values.
func (d *draft) list(key string) []line { return d.words(literal, d.all(d.section, key)...) }

// arguments is list with escapes.
func (d *draft) arguments(key string) []line { return d.words(withEscapes, d.all(d.section, key)...) }

// command returns the words of the last value.
func (d *draft) command(key string) []string {
	lines := d.all(d.section, key)
	return values(d.words(withEscapes, lines[max(0, len(lines)-1):]...))
}

// pairs is arguments for NAME=VALUE, of which the last for each name counts.
func (d *draft) pairs(key string) (pairs []line) {
	var previous line
	for _, l := range d.arguments(key) {
		name, _, assigns := strings.Cut(l.value, "=")
		previousName, _, previousAssigns := strings.Cut(previous.value, "=")
		if sameLine := previous.number == l.number && previous.path == l.path; sameLine && previousAssigns && !assigns {
			d.warn(l, `the value of %s ends at the first space; put the assignment in quotes, as in %s="%s=a b"`, previousName, key, previousName)
		}
		pairs = slices.DeleteFunc(pairs, func(earlier line) bool { return strings.HasPrefix(earlier.value+"=", name+"=") })
		pairs, previous = append(pairs, l), l
	}
	return pairs
}

// words returns a copy of each line for each of its words.
func (d *draft) words(s syntax, lines ...line) (all []line) {
	for _, l := range lines {
		words, closed, err := split(l.value, s)
		switch {
		case err != nil:
			d.fail(l, "%s=: %w", l.key, err)
		case !closed:
			d.warn(l, "a quote in %s= is not closed; close it, or put it in quotes of the other kind", l.key)
		case slices.Contains(words, ""):
			d.warn(l, "%s= has an empty word, which podman would drop with all that follows it", l.key)
		}
		for _, l.value = range words {
			all = append(all, l)
		}
	}
	return all
}

func values(lines []line) []string {
	return lists.Map(lines, func(l line) string { return l.value })
}

// yes reads a boolean that is false by default.
func (d *draft) yes(key string) bool { return d.isTrue(d.last(d.section, key)) }

// unlessNo reads a boolean that is true by default. An empty value is false.
func (d *draft) unlessNo(section, key string) bool {
	l := d.last(section, key)
	return l.number == 0 || d.isTrue(l)
}

func (d *draft) isTrue(l line) bool {
	switch strings.ToLower(l.value) {
	case "1", "yes", "true", "on":
		return true
	case "y", "t":
		d.warn(l, "podman would read %s=%s as false; write true", l.key, l.value)
		return true
	}
	if !isFalse(l.value) {
		d.fail(l, "%s=: %q is neither yes nor no", l.key, l.value)
	}
	return false
}

func isFalse(value string) bool {
	return slices.Contains([]string{"", "0", "no", "n", "false", "f", "off"}, strings.ToLower(value))
}

// option adds words to the options of box.
func (d *draft) option(words ...string) { d.options = append(d.options, words...) }

// exec adds a command to a key of [Service].
func (d *draft) exec(key string, command ...string) {
	d.own = append(d.own, key+"="+join(command))
}

// beside makes a path that is relative to the unit file absolute.
func (d *draft) beside(name string) string {
	if isAbsolute(name) {
		return name
	}
	return slashpath.Join(slashpath.Dir(d.Path), name)
}

// isAbsolute takes a specifier at the start, as in %h/data, for a directory.
func isAbsolute(name string) bool {
	return slashpath.IsAbs(name) || strings.HasPrefix(name, "%") && !strings.HasPrefix(name, "%%")
}
