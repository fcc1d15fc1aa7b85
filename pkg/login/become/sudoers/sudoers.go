// Package sudoers finds the lines of sudoers(5) that give a user or a group everything
// without a password. It wraps the parser of sudo for programs that know users only by name:
// become.IsAdministrator also knows their IDs and this host.
package sudoers

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/sudopolicy"
)

// A Rule is a line other than a comment, an include or a Defaults line.
type Rule struct {
	Text     string
	Subjects []string // users, %groups or ALL
	Full     bool     // it has the form SUBJECT ALL=(ALL) NOPASSWD: ALL
}

// Parse returns the rules of a file, and its Defaults and include lines, which have no effect.
func Parse(text string) (rules []Rule, unused []string) {
	for _, entry := range sudopolicy.Outline(text) {
		line := strings.Join(lists.Map(strings.Split(entry.Text, ","), strings.TrimSpace), ",")
		switch {
		case line == "", line == "@includedir /etc/sudoers.d":
		case strings.HasPrefix(line, "Defaults"), strings.HasPrefix(line, "@include"):
			unused = append(unused, line)
		case entry.Users == nil:
			rules = append(rules, Rule{Text: line, Subjects: strings.Split(strings.Fields(line)[0], ",")})
		default:
			hasID := slices.ContainsFunc(entry.Users, func(user string) bool { return strings.Contains(user, "#") })
			rules = append(rules, Rule{line, entry.Users, entry.GrantsAll && !hasID})
		}
	}
	return rules, unused
}
