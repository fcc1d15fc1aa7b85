package become

import (
	"errors"
	"io/fs"
	"os"

	"github.com/corebox-os/corebox/pkg/internal/sudopolicy"
)

// A Check is what visudo asks about a sudoers file.
type Check struct {
	Root fs.FS // has etc/sudoers, and what it includes
	// File names Text, which is checked in place of /etc/sudoers. It may be empty.
	File, Text string
	Strict     bool // an undefined alias is an error
}

// Run returns the files that it has read, the lines that are not carried out, and the invalid ones.
func (c Check) Run() (files []string, warnings []error, err error) {
	host, _ := os.Hostname() // only %h needs it
	policy := sudopolicy.Load(sudopolicy.Source{Root: c.Root, Host: host, File: c.File, Text: c.Text})
	var failures []error
	for _, problem := range policy.Problems {
		if problem.Severity == sudopolicy.Invalid || c.Strict && problem.Severity == sudopolicy.Doubtful {
			failures = append(failures, problem)
		} else {
			warnings = append(warnings, problem)
		}
	}
	return policy.Files, warnings, errors.Join(failures...)
}
