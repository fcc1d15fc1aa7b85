// Package health decides whether a node is well. Each part of the node, and the owner of a
// machine, brings its checks as files: lines that a shell runs, all of which have to end
// with success. Comment lines say what it means when they do not.
//
// corebox-health.service waits for them at every boot before the slot counts as good.
package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Dirs are where checks are looked for. A file in a later one replaces its namesake.
var Dirs = []string{"/usr/lib/corebox/health.d", "/run/corebox/health.d", "/etc/corebox/health.d"}

// A Check is one file.
type Check struct {
	Name     string
	Reason   string   // the comment lines, joined
	Commands []string // for `sh -c`
	// Advisory is set by the comment line "# advisory". Such a check reports a problem of the
	// node that no version or config is to blame for: it must NEVER cause a reboot or a rollback.
	Advisory bool
	// NeedsRoot is set by the comment line "# needs root". For another user the result means nothing.
	NeedsRoot bool
	// Script is the path of a file whose lines depend on each other. One command then runs them all.
	Script string
}

// Installed is Load for the Dirs of the node that has this root directory.
func Installed(root string) ([]Check, error) {
	dirs := lists.Map(Dirs, func(dir string) string { return filepath.Join(root, dir) })
	return Load(dirs)
}

// Load reads the checks of all dirs, sorted by name. A missing dir holds none; an empty
// file takes its namesake's checks away. Beside an error it returns the checks that it could
// read, because those may explain it.
func Load(dirs []string) ([]Check, error) {
	var problems error
	byName := map[string]Check{}
	for _, dir := range dirs {
		files, err := os.ReadDir(dir)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			problems = errors.Join(problems, fmt.Errorf("cannot list the health checks: %w", err))
		}
		for _, file := range files {
			text, err := os.ReadFile(filepath.Join(dir, file.Name()))
			if err != nil {
				problems = errors.Join(problems, fmt.Errorf("cannot read a health check: %w", err))
				continue
			}
			byName[file.Name()] = parse(filepath.Join(dir, file.Name()), string(text))
		}
	}
	checks := lists.Filter(lists.InKeyOrder(byName), func(check Check) bool { return len(check.Commands) > 0 })
	return checks, problems
}

func parse(file, text string) Check {
	check := Check{Name: filepath.Base(file)}
	var reason []string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#!") {
			continue
		}
		if line == "# advisory" {
			check.Advisory = true
		} else if line == "# needs root" {
			check.NeedsRoot = true
		} else if comment, ok := strings.CutPrefix(line, "#"); ok {
			reason = append(reason, strings.TrimSpace(comment))
		} else if line != "" {
			check.Commands = append(check.Commands, line)
		}
	}
	check.Reason = strings.Join(reason, " ")
	if len(check.Commands) == 0 {
		return check
	}
	if command := wholeCommand(file, text, check.Commands); command != "" {
		check.Script, check.Commands = file, []string{command}
	}
	return check
}

// Binding returns the checks that are not advisory.
func Binding(checks []Check) []Check {
	return slices.DeleteFunc(slices.Clone(checks), func(c Check) bool { return c.Advisory })
}

// A Failure is a command that did not end with success.
type Failure struct {
	Check   Check
	Command string
	Output  string // what it printed, both streams, without the last newline
	Err     error
}

func (f Failure) Error() string {
	text := fmt.Sprintf("health check %s: `%s`: %v", f.Check.Name, f.Command, f.Err)
	if f.Output != "" {
		text += ": " + f.Output
	}
	if f.Check.Reason != "" {
		text += " (" + f.Check.Reason + ")"
	}
	return text
}

// Public describes the failure for the cluster's store, which every role reads. The command and its output may have a secret.
func (f Failure) Public() string {
	if f.Check.Reason == "" {
		return f.Err.Error()
	}
	return fmt.Sprintf("%v (%s)", f.Err, f.Check.Reason)
}

// Run runs every command of every check once and returns those that failed.
func Run(ctx context.Context, checks []Check) []Failure { return Builtins{}.Run(ctx, checks) }

// Run is the function Run with these builtins.
func (b Builtins) Run(ctx context.Context, checks []Check) []Failure {
	var failures []Failure
	for _, check := range checks {
		for _, command := range check.Commands {
			output, err := b.execute(ctx, command)
			if err != nil {
				failures = append(failures, Failure{check, cmp.Or(check.Script, command), strings.TrimSpace(string(output)), err})
			}
		}
	}
	return failures
}

// Wait runs the checks, once every period, until all are well or ctx ends. It returns the
// failures of the last whole round.
func Wait(ctx context.Context, checks []Check, period time.Duration) []Failure {
	var last []Failure
	for {
		failures := Run(ctx, checks)
		if len(failures) == 0 {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = failures
		}
		if !clock.Sleep(ctx, period) {
			return last
		}
	}
}
