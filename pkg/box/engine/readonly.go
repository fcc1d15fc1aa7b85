package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

// lockReadOnly makes the sources of read-only bind mounts read-only on the host, for a container
// with a user namespace. The runtime sets that flag inside the namespace, where CAP_SYS_ADMIN
// can clear it; the kernel locks only the flags that it inherits (mount_namespaces(7)).
func (e *Engine) lockReadOnly(id string, mounts []specs.Mount) error {
	for i, m := range mounts {
		recursive := slices.Contains(m.Options, "rro")
		if !slices.Contains(m.Options, "idmap") || !recursive && !slices.Contains(m.Options, "ro") {
			continue // without an ID mapping the container's users own none of the files
		}
		place := filepath.Join(e.run(id), "layers", fmt.Sprint("ro", i)) // where unmountParts looks
		if err := bindReadOnly(m.Source, place, recursive); err != nil {
			return fmt.Errorf("cannot mount %s read-only: %w", m.Source, err)
		}
		mounts[i].Source = place
	}
	return nil
}

func bindReadOnly(source, place string, recursive bool) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	if err := makeMountPoint(place, info.IsDir(), 0o755); err != nil {
		return err
	}
	tree, err := unix.OpenTree(unix.AT_FDCWD, source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(tree) }()
	// As a peer of the source, it would take the host's own mounts along when it is unmounted.
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE, &unix.MountAttr{Propagation: unix.MS_SLAVE}); err != nil {
		return err
	}
	flags := uint(unix.AT_EMPTY_PATH)
	if recursive {
		flags |= unix.AT_RECURSIVE
	}
	if err := unix.MountSetattr(tree, "", flags, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}); err != nil {
		return err
	}
	return unix.MoveMount(tree, "", unix.AT_FDCWD, place, unix.MOVE_MOUNT_F_EMPTY_PATH)
}
