package volume

import (
	"errors"
	"path/filepath"
)

// removing begins the name of a directory that a release up to 0.4.0 was about to delete.
const removing = ".removing-"

// sweep finishes those removals.
func sweep(dir string) error {
	left, err := filepath.Glob(filepath.Join(dir, removing+"*"))
	for _, path := range left {
		err = errors.Join(err, removeTree(path))
	}
	return err
}
