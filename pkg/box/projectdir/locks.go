package projectdir

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// JudgeLock returns the last LockVerdict. It does not block. A lock that no Compose service has gets nil twice.
func JudgeLock(root, lock string) (cannotStart, broken error) {
	var all map[string]project.LockVerdict
	_ = jsonfile.Read(filepath.Join(root, project.LocksFile), &all) // it is missing until the first problem
	if reason := all[lock].CannotStart; reason != "" {
		cannotStart = errors.New(reason)
	}
	if reason := all[lock].Broken; reason != "" {
		broken = errors.New(reason)
	}
	return cannotStart, broken
}

// HoldsLock reports whether the node with this root directory has the lock.
func HoldsLock(root, lock string) bool { return !HeldSince(root, lock).IsZero() }

// HeldSince returns the zero time if the node does not have the lock.
func HeldSince(root, lock string) time.Time {
	info, err := os.Stat(filepath.Join(root, lockfile.HeldFile(lock)))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// FilesOnTrial returns the paths that a config has changed, and that may still be reverted. Package provision writes the list.
func FilesOnTrial(root string) []string {
	type change struct{ Path string }
	var changes []change
	_ = jsonfile.Read(filepath.Join(root, "/var/lib/corebox/config/undo.json"), &changes) // it exists only during a trial
	return lists.Map(changes, func(c change) string { return c.Path })
}

// GroupsOnTrial returns the groups whose assignments may still be reverted.
func GroupsOnTrial(root string) (groups []string) {
	for _, file := range FilesOnTrial(root) {
		if group, isAssignment := project.GroupOf(file); isAssignment {
			groups = append(groups, group)
		}
	}
	return groups
}

// UnitStandsBy reports whether the unit with these DropInPaths has a lock that the node does not hold.
// If such a unit has failed, that says only how its stop went, and the lock's guard resets it.
// Call it AFTER asking systemd for the unit's state: the guard marks the lock as not held first.
func UnitStandsBy(root, dropInPaths string) bool {
	for dropIn := range strings.FieldsSeq(dropInPaths) {
		if path.Base(dropIn) != lockfile.DropIn {
			continue
		}
		text, _ := os.ReadFile(filepath.Join(root, dropIn)) // without it, a failure counts
		for line := range strings.Lines(string(text)) {
			if held, isCondition := strings.CutPrefix(strings.TrimSpace(line), "ConditionPathExists="); isCondition {
				_, err := os.Stat(filepath.Join(root, held))
				return errors.Is(err, fs.ErrNotExist)
			}
		}
	}
	return false
}
