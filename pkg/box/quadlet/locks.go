package quadlet

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// LockDropIns returns the drop-ins that keep the units of each lock from starting on a standby, by
// their path in a unit directory. root is that of the node. An invalid file is no hindrance for the others.
func LockDropIns(root fs.FS) (map[string]string, error) {
	dropIns := map[string]string{}
	var wrong []error
	files, _ := fs.Glob(root, strings.TrimPrefix(lockfile.Dir, "/")+"/[^.]*"+lockfile.Extension) // the pattern is valid
	for _, file := range files {
		lock, err := readLock(root, file)
		if err != nil {
			wrong = append(wrong, fmt.Errorf("cannot apply /%s: %w", file, err))
		}
		for _, unit := range lock.Guarded() {
			name := unit + ".d/" + lockfile.DropIn
			if dropIns[name] == "" { // as in noded, the first of two locks gets the unit
				dropIns[name] = lock.DropInText(unit)
			}
		}
	}
	return dropIns, errors.Join(wrong...)
}

func readLock(root fs.FS, file string) (lockfile.Lock, error) {
	info, err := fs.Stat(root, file)
	if err != nil {
		return lockfile.Lock{}, err
	}
	if !info.Mode().IsRegular() { // a FIFO would hold up the boot
		return lockfile.Lock{}, errors.New("it is not a regular file")
	}
	text, err := fs.ReadFile(root, file)
	if err != nil {
		return lockfile.Lock{}, err
	}
	return lockfile.Parse(file, string(text))
}

// LockLabel returns KEY=VALUE for a container that a unit of a lock creates, and "" in any other environment.
func LockLabel(getenv func(string) string) string {
	name := getenv(lockfile.Variable)
	if name == "" {
		return ""
	}
	return lockfile.Label + "=" + name
}
