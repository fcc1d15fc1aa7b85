// Package sudoers finds the lines of sudoers(5) that give a user or a group everything
// without a password. It wraps the parser of sudo for programs that know users only by name:
// become.IsAdministrator also knows their IDs and this host.
package sudoers

import (
	"io/fs"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/account"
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
		parts := strings.Split(entry.Text, ",")
		for i := range parts {
			parts[i] = strings.TrimSpace(parts[i])
		}
		line := strings.Join(parts, ",")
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

// Skipped reports whether sudo passes over a file of this name in sudoers.d.
func Skipped(name string) bool { return sudopolicy.Skipped(name) }

// Allows reports whether etc/sudoers below root, with what it includes, gives a user everything.
// Files that anybody but root can write do not count.
func Allows(root fs.FS, user string, inGroup func(string) bool) bool {
	const unknown = math.MaxUint32
	person := sudopolicy.Person{User: account.User{Name: user, UID: unknown, GID: unknown}, InGroup: inGroup}
	return sudopolicy.Load(sudopolicy.Source{Root: root}).IsUnrestricted(sudopolicy.Caller{Person: person, Now: time.Now()})
}
