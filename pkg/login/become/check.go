package become

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/sudopolicy"
)

// A Check is what visudo asks about a sudoers file.
type Check struct {
	Root fs.FS // has etc/sudoers, and what it includes
	// File names Text, which is checked in place of /etc/sudoers. It may be empty.
	File, Text string
	Group      string // whose members are administrators unless a rule says otherwise
	Strict     bool   // an undefined alias is an error
}

// Run returns the files that it has read, the lines that are not carried out, and the invalid ones.
func (c Check) Run() (files []string, warnings []error, err error) {
	host, _ := os.Hostname() // only %h needs it
	policy := sudopolicy.Load(sudopolicy.Source{Root: c.Root, Host: host, File: c.File, Text: c.Text})
	var failures []error
	refuses := slices.ContainsFunc(policy.Problems, func(p sudopolicy.Problem) bool {
		return p.Severity == sudopolicy.Unsupported || p.Severity == sudopolicy.Refuses
	})
	if refuses && c.File != "" && c.leavesNoAdministrator(host) {
		failures = append(failures, errors.New("with these rules no administrator could use sudo any more"))
	}
	for _, problem := range policy.Problems {
		if problem.Severity == sudopolicy.Invalid || c.Strict && problem.Severity == sudopolicy.Doubtful {
			failures = append(failures, problem)
		} else {
			warnings = append(warnings, problem)
		}
	}
	return policy.Files, warnings, errors.Join(failures...)
}

// leavesNoAdministrator reports whether there are users besides root who may run everything, and
// the text restricts them all. Rules that work elsewhere with a password would do that unawares.
func (c Check) leavesNoAdministrator(host string) bool {
	db, err := account.Read(c.Root)
	if err != nil {
		return false
	}
	installed, hasAny := loadPolicy(c.Root, c.Group), false
	for _, user := range db.Users {
		caller := describe(db, user)
		caller.HasTerminal = true
		if user.UID == 0 || !installed.IsUnrestricted(caller) {
			continue
		}
		hasAny = true
		text := fmt.Sprintf("#%d ALL=(ALL:ALL) NOPASSWD: ALL\n%s", user.UID, strings.TrimPrefix(c.Text, "\uFEFF"))
		source := sudopolicy.Source{Root: c.Root, Host: host, Group: c.Group, File: c.File, Text: text}
		if sudopolicy.Load(source).IsUnrestricted(caller) {
			return false
		}
	}
	return hasAny
}
