// Package etc maintains the upper layer of the /etc overlay: the node's changes to the
// image's defaults. init calls Prepare before it mounts the overlay, the only time at which
// overlayfs allows a layer to be modified. See docs/adr/0021-persistent-etc.md.
package etc

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// A Store is a directory with up to three generations of the layer.
type Store string

// Default is the store of a running node.
const Default Store = "/var/lib/corebox/overlay"

// The generations. Each holds the layer, the slot that last used it, and the import record.
const (
	current  = "current"
	previous = "previous" // as the previous slot left it, until the new slot is healthy
	failed   = "failed"   // as the last unhealthy slot left it, for inspection
)

func (s Store) path(names ...string) string {
	return filepath.Join(string(s), filepath.Join(names...))
}

// Upper is the overlay's upperdir.
func (s Store) Upper() string { return s.path(current, "upper") }

// Work is the overlay's workdir.
func (s Store) Work() string { return s.path("work") }

// A Boot is the input of Prepare.
type Boot struct {
	Slot      string // identifies the image: its root hash
	Defaults  string // the image's /etc
	Imports   string // a tree whose changes are copied to /etc
	MachineID string
}

// Prepare brings the layer up to date, and reports whether it restored the copy from before
// an update. No problem is fatal: most of a configuration is better than none. After a
// power cut the next call completes the work. If nothing changed, nothing is written.
func (s Store) Prepare(b Boot) (restored bool, problems []error) {
	check := func(action string, err error) {
		if err != nil {
			problems = append(problems, fmt.Errorf("cannot %s: %w", action, err))
		}
	}
	restored, err := s.restore(b.Slot)
	check("restore /etc from before the update", err)
	check("create the layer of /etc", s.create())
	if last := s.slot(current); last != "" && last != b.Slot {
		check("keep a copy of /etc for a fallback", s.save())
	}
	check("record the slot", atomicfile.Update(s.path(current, "slot"), []byte(b.Slot), 0o600))
	check("repair /etc/localtime", s.repairLocaltime())
	check("import into /etc", s.importTree(b.Imports))
	check("add this version's system accounts", s.mergeAccounts(b.Defaults))
	check("set the machine ID", atomicfile.Update(filepath.Join(s.Upper(), "machine-id"), []byte(b.MachineID+"\n"), 0o444))
	return restored, problems
}

// slot returns the slot that last used a generation, or "" if there is no such generation.
func (s Store) slot(generation string) string {
	text, _ := os.ReadFile(s.path(generation, "slot"))
	return string(text)
}

// save copies the current generation. The slot file comes last and makes the copy valid.
func (s Store) save() error {
	if err := s.Commit(); err != nil {
		return err
	}
	if err := copyTree(s.path(previous), s.path(current), "slot"); err != nil {
		return err
	}
	if err := atomicfile.SyncAll(string(s)); err != nil {
		return err
	}
	return atomicfile.Update(s.path(previous, "slot"), []byte(s.slot(current)), 0o600)
}

// restore returns to the previous generation if its slot boots again, or if an earlier
// restore was interrupted between its two renames.
func (s Store) restore(slot string) (bool, error) {
	_, err := os.Lstat(s.path(current))
	interrupted := errors.Is(err, fs.ErrNotExist)
	saved := s.slot(previous)
	due := saved == slot || interrupted
	if saved == "" || !due {
		return false, nil
	}
	if !interrupted {
		if err := os.RemoveAll(s.path(failed)); err != nil {
			return false, err
		}
		if err := os.Rename(s.path(current), s.path(failed)); err != nil {
			return false, err
		}
	}
	if err := os.Rename(s.path(previous), s.path(current)); err != nil {
		return false, err
	}
	return true, atomicfile.SyncDir(string(s))
}

// Commit drops the copy from before an update, so that a later rollback keeps /etc as it
// is. It is called once the boot is healthy, and is safe while the overlay is mounted.
func (s Store) Commit() error {
	err := os.Remove(s.path(previous, "slot"))
	if err == nil {
		err = atomicfile.SyncDir(s.path(previous))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(s.path(previous))
}

// CopyTo copies the current generation into an empty store.
func (s Store) CopyTo(other Store) error { return copyTree(other.path(current), s.path(current), "") }

// Copy copies a file or a tree with its owners and modes, and follows no link in it.
func Copy(to, from string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return copyTree(to, from, "")
}

// MountOptions returns the options of an overlay of this store over the image's /etc.
func (s Store) MountOptions(defaults string) string {
	// An update replaces the lower layer, which overlayfs allows only without these features.
	const features = "index=off,metacopy=off,xino=off,redirect_dir=nofollow"
	return fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s,%s", defaults, s.Upper(), s.Work(), features)
}

// A Change is a file or link that overrides the image's /etc.
type Change struct {
	Path    string // begins with /etc/
	Deleted bool
}

// Changes lists the layer in lexical order.
func (s Store) Changes() ([]Change, error) {
	var changes []Change
	err := fs.WalkDir(os.DirFS(s.Upper()), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && name != "machine-id" && name != ".pwd.lock" {
			changes = append(changes, Change{"/etc/" + name, entry.Type()&fs.ModeCharDevice != 0})
		}
		return err
	})
	return changes, err
}

func (s Store) create() error {
	if err := os.MkdirAll(string(s), 0o700); err != nil {
		return err
	}
	if err := os.MkdirAll(s.Upper(), 0o755); err != nil {
		return err
	}
	return os.MkdirAll(s.Work(), 0o700)
}
