package boxd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// linkDataRoot makes link lead to the data root, for log shippers and backup tools that look in
// /var/lib/docker. It replaces only an empty directory, or a link to another data root or to nothing.
func linkDataRoot(link, root string) error {
	if link == "" || sameFile(link, root) || filepath.Dir(root) == link {
		return nil
	}
	if err := clearLink(link); err != nil {
		return fmt.Errorf("cannot link %s to the data root: %w", link, err)
	}
	parent, err := filepath.EvalSymlinks(filepath.Dir(link))
	if err != nil {
		return fmt.Errorf("cannot link %s to the data root: %w", link, err)
	}
	parent, err = filepath.Abs(parent)
	if err != nil {
		return err
	}
	target, err := filepath.Rel(parent, root) // so it also works where a container mounts the host's root
	if err != nil {
		return err
	}
	return os.Symlink(target, link)
}

func clearLink(link string) error {
	info, err := os.Lstat(link)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.Mode()&fs.ModeSymlink == 0 {
		return unix.Rmdir(link)
	}
	_, noTarget := os.Stat(link)
	_, noDatabase := os.Stat(filepath.Join(link, "box.db"))
	if noTarget == nil && noDatabase != nil {
		return errors.New("it leads somewhere else")
	}
	return os.Remove(link)
}
