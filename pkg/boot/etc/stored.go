package etc

import (
	"errors"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// repairLocaltime removes an empty directory that hides the image's /etc/localtime. Releases
// before 0.3.0 had no such file, so the first container that asked to bind it left one.
func (s Store) repairLocaltime() error {
	err := unix.Rmdir(filepath.Join(s.Upper(), "localtime"))
	absent := errors.Is(err, unix.ENOENT)
	operators := errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ENOTEMPTY)
	if absent || operators {
		return nil
	}
	return err
}
