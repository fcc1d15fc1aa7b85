// Package replace has the safeguards of cp, mv, ln and install for a file that is in the way.
package replace

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Made are the destinations that one call has written. Two sources of one name would share one.
type Made map[string]bool

// Check refuses a destination that is among them.
func (m Made) Check(from, to string) error {
	if m[to] {
		return fmt.Errorf("refusing to overwrite just-created %s with %s", to, from)
	}
	return nil
}

// A Backup is the options -b, --backup and -S.
type Backup struct{ method, suffix string }

// Declare adds them to a command line.
func (b *Backup) Declare(o *cli.Options) {
	o.Func(b.setMethod, 'b', "", "", "keep a file that is replaced as FILE~")
	o.Func(b.setMethod, 0, "backup", "[METHOD]", "the same; simple, numbered (FILE.~1~), existing or none")
	o.Func(func(suffix string) error {
		b.suffix = suffix
		return b.setMethod(b.method)
	}, 'S', "suffix", "SUFFIX", "like -b, with SUFFIX in place of ~")
}

func (b *Backup) setMethod(method string) error {
	switch method = cmp.Or(method, os.Getenv("VERSION_CONTROL"), "existing"); method {
	case "none", "off", "simple", "never", "numbered", "t", "existing", "nil":
		b.method = method
		return nil
	}
	return errors.New("expected simple, numbered, existing or none")
}

// IsOn reports whether backups were asked for.
func (b Backup) IsOn() bool { return b.method != "" && b.method != "none" && b.method != "off" }

// IsNumbered reports whether no backup replaces an earlier one.
func (b Backup) IsNumbered() bool { return b.method == "numbered" || b.method == "t" }

// Around renames the file at to, if there is one, and calls write. If that fails, the file returns.
func (b Backup) Around(from, to string, write func() error) error {
	restore, err := b.Make(from, to)
	if err != nil {
		return err
	}
	err = write()
	if _, missing := os.Lstat(to); err != nil && missing != nil {
		return errors.Join(err, restore())
	}
	return err
}

// Make renames the file at to, if there is one. restore puts it back, over whatever is there by then.
func (b Backup) Make(from, to string) (restore func() error, err error) {
	to = strings.TrimRight(to, "/")
	if _, err := os.Lstat(to); err != nil || !b.IsOn() {
		return func() error { return nil }, nil
	}
	name := b.nameFor(to)
	source, _ := os.Lstat(from) // nil is the same as no file
	if old, err := os.Lstat(name); err == nil && os.SameFile(source, old) {
		return nil, fmt.Errorf("cannot back up %s: that would destroy %s", to, from)
	}
	if err := os.Rename(to, name); err != nil {
		return nil, cli.Cannot("back up", to, err)
	}
	return func() error { return os.Rename(name, to) }, nil
}

func (b Backup) nameFor(path string) string {
	highest := 0
	if b.method != "simple" && b.method != "never" {
		entries, _ := os.ReadDir(filepath.Dir(path)) // without them the number is 1
		for _, entry := range entries {
			digits, isBackup := strings.CutPrefix(entry.Name(), filepath.Base(path)+".~")
			if n, err := strconv.Atoi(strings.TrimSuffix(digits, "~")); isBackup && err == nil {
				highest = max(highest, n)
			}
		}
	}
	if highest > 0 || b.IsNumbered() {
		return fmt.Sprintf("%s.~%d~", path, highest+1)
	}
	return path + cmp.Or(b.suffix, os.Getenv("SIMPLE_BACKUP_SUFFIX"), "~")
}
