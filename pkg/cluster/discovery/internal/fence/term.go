// Package fence runs the units of a lock for as long as noded vouches for it. noded writes a Term,
// and extends it after each renewal of the lease. The guard, a process of its own, starts the units,
// and ends them before the term runs out, also if noded hangs. See docs/adr/0066-standbys.md.
//
// Two files keep a lock from passing on while its units run. noded ends the term and THEN looks for
// the guard's state; the guard writes its state and THEN reads the term. So either noded waits for
// the guard, or the guard starts nothing.
package fence

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// A Term is the time for which no other node can get a lock.
type Term struct {
	Lock lockfile.Lock `json:"lock"`
	// Expires is the TTL after the last successful renewal was SENT, by System.Now.
	Expires time.Duration `json:"expires"`
	// Ending asks the guard to stop the units. noded goes on extending the term meanwhile.
	Ending bool `json:"ending,omitempty"`
	// Removed says that the term ends because the lock's file is gone.
	Removed bool `json:"removed,omitempty"`
}

// stopAt is when a holder that could not renew its lease stops the units.
func (t Term) stopAt() time.Duration { return t.Expires - t.Lock.TTL/3 }

// killAt is when it kills what is left.
func (t Term) killAt() time.Duration { return t.Expires - max(t.Lock.TTL/10, time.Second) }

// Running reports whether the units may run at a time.
func (t Term) Running(now time.Duration) bool { return !t.Ending && now < t.stopAt() }

// A Phase is how far the guard is.
type Phase string

// The phases. In Idle, nothing of the lock is left on the node.
const (
	Idle     Phase = ""
	Starting Phase = "starting"
	Active   Phase = "active"
	Stopping Phase = "stopping"
)

type state struct {
	Lock  lockfile.Lock `json:"lock"` // as the guard has started it
	Phase Phase         `json:"phase"`
}

// Files are those of one lock, on the node whose files are below Root.
type Files struct {
	Root, Name string
	System
}

func (f Files) path(extension string) string {
	return filepath.Join(f.Root, lockfile.RunDir, f.Name+extension)
}

// TermExtension ends the names of the terms in lockfile.RunDir.
const (
	TermExtension  = ".term"
	stateExtension = ".state"
)

// Term returns the zero value, which has expired, if there is none.
func (f Files) Term() Term {
	term, _ := jsonfile.ReadOptional[Term](f.path(TermExtension)) // an unreadable one vouches for nothing
	return term
}

// SetTerm replaces the term.
func (f Files) SetTerm(t Term) error { return write(f.path(TermExtension), t) }

// RemoveTerm keeps a guard from starting anything.
func (f Files) RemoveTerm() error { return remove(f.path(TermExtension)) }

// Phase returns that of the guard.
func (f Files) Phase() Phase {
	s, err := jsonfile.ReadOptional[state](f.path(stateExtension))
	if err != nil {
		return Stopping // the units may be running
	}
	return s.Phase
}

func write[T Term | state](path string, value T) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return jsonfile.Write(path, value, 0o644)
}

func remove(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
