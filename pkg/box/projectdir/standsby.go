package projectdir

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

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
