package project

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// RunDir has what a node knows of its projects until the next boot.
const RunDir = "/run/corebox/compose"

// LocksFile has a LockVerdict by the name of each lock that has a problem. noded writes it after each comparison.
const LocksFile = RunDir + "/locks"

// A LockVerdict says why a node should not have a lock.
type LockVerdict struct {
	CannotStart string `json:"cannotStart,omitempty"` // a service lacks its container, a network or a secret
	Broken      string `json:"broken,omitempty"`      // the node has the lock, and a service does not work
}

// JudgeLock returns the last LockVerdict. It does not block. A lock that no Compose service has gets nil twice.
func JudgeLock(root, lock string) (cannotStart, broken error) {
	var all map[string]LockVerdict
	text, _ := os.ReadFile(filepath.Join(root, LocksFile)) // it is missing until the first problem
	_ = json.Unmarshal(text, &all)
	if reason := all[lock].CannotStart; reason != "" {
		cannotStart = errors.New(reason)
	}
	if reason := all[lock].Broken; reason != "" {
		broken = errors.New(reason)
	}
	return cannotStart, broken
}

// Holds reports whether the node with this root directory has the lock.
func (l Lock) Holds(root string) bool { return !l.HeldSince(root).IsZero() }

// HeldSince returns the zero time if the node does not have the lock.
func (l Lock) HeldSince(root string) time.Time {
	info, err := os.Stat(filepath.Join(root, lockfile.HeldFile(l.Name)))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// GroupsOnTrial returns the groups whose assignments may still be reverted. Package provision writes the file.
func GroupsOnTrial(root string) (groups []string) {
	var changes []struct{ Path string }
	text, _ := os.ReadFile(filepath.Join(root, "/var/lib/corebox/config/undo.json")) // it exists only during a trial
	_ = json.Unmarshal(text, &changes)
	for _, c := range changes {
		if group, isAssignment := GroupOf(c.Path); isAssignment {
			groups = append(groups, group)
		}
	}
	return groups
}
