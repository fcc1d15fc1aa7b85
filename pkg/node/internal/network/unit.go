package network

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A unit is a file in systemd's syntax.
type unit []*section

type section struct {
	name  string
	lines []string
}

// open starts a section. Later lines for its name go there.
func (u *unit) open(name string) *section {
	*u = append(*u, &section{name: name})
	return (*u)[len(*u)-1]
}

func (u *unit) last(name string) *section {
	for _, s := range slices.Backward(*u) {
		if s.name == name {
			return s
		}
	}
	return u.open(name)
}

// add adds a line, unless the value is empty or the line is there.
func (u *unit) add(name, key, value string) {
	if value == "" {
		return
	}
	s, line := u.last(name), key+"="+value
	if !slices.Contains(s.lines, line) {
		s.lines = append(s.lines, line)
	}
}

// set is add for a key that has one value.
func (u *unit) set(name, key, value string) {
	if value == "" {
		return
	}
	s := u.last(name)
	s.lines = slices.DeleteFunc(s.lines, func(line string) bool { return strings.HasPrefix(line, key+"=") })
	u.add(name, key, value)
}

// take copies the settings of one section.
func (u *unit) take(settings []setting, from, to string) {
	for _, s := range settings {
		if s.section == from {
			u.set(to, s.key, s.value)
		}
	}
}

func (u unit) String() string {
	parts := lists.Map(u, func(s *section) string { return "[" + s.name + "]\n" + strings.Join(s.lines, "\n") + "\n" })
	return strings.Join(parts, "\n")
}
