package health

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"regexp"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/systemd"
)

// Builtins are functions that do the work of commands, by the command's whole text. With them, the
// image's checks start no program.
type Builtins map[string]func(context.Context) error

// fileTest matches `test ! -e PATH || COMMAND`, also with brackets or without the negation.
var fileTest = sync.OnceValue(func() *regexp.Regexp {
	const condition, command = `(! )?-e (/[\w./-]+)`, `([^;&|]+|\{ cat [\w./-]+; false; \})`
	return regexp.MustCompile(`^(?:test ` + condition + `|\[ ` + condition + ` \]) \|\| ` + command + `$`)
})

// execute leaves a line to the shell unless it is a builtin, or a test for a file decides it.
func (b Builtins) execute(ctx context.Context, line string) ([]byte, error) {
	command := line
	if match := fileTest().FindStringSubmatch(line); match != nil {
		negated, path := match[1]+match[3] != "", match[2]+match[4]
		_, err := os.Stat(path)
		holds := err == nil
		if negated {
			holds = errors.Is(err, fs.ErrNotExist)
		}
		if holds {
			return nil, nil
		}
		command = match[5]
	}
	if builtin := b[command]; builtin != nil {
		return nil, builtin(ctx)
	}
	return execute(ctx, line)
}

// checkTimeout keeps a check that hangs from hiding the results of the others.
const checkTimeout = 2 * time.Minute

// Failing returns the names of the checks that fail or take over two minutes.
func (b Builtins) Failing(ctx context.Context, checks []Check) (names []string) {
	for _, check := range checks {
		limited, cancel := context.WithTimeout(ctx, checkTimeout)
		if len(b.Run(limited, []Check{check})) > 0 {
			names = append(names, check.Name)
		}
		cancel()
	}
	return names
}

// ShowUnits returns what `systemctl show` prints of a unit, or of those that match a pattern and
// have one of the states. For root it starts no program.
func ShowUnits(ctx context.Context, properties, pattern string, states ...string) (string, error) {
	return systemd.Show(ctx, "/", systemd.Query{Properties: properties, Units: []string{pattern}, States: states})
}
