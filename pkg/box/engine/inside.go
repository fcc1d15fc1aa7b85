package engine

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// inside calls do in a place where "/" is the root folder of a container, with its volumes,
// so that no link in it leads to the machine's files, whatever the container does meanwhile.
// do must not start goroutines that look at files: only its thread is there.
func (e *Engine) inside(c *Container, do func() error) error {
	return e.files(c, func(root string, running bool) error {
		r := c.Record()
		if r.More.Fleeting { // a step of a build, which fills the image and not its volumes
			return Within(root, nil, do)
		}
		mounts := slices.DeleteFunc(e.volumeMounts(&r), func(m specs.Mount) bool { return m.Type != "bind" })
		if !running {
			if err := e.mountVolumes(&r); err != nil {
				return err
			}
		} else if s, err := runtime.ReadSpec(e.run(r.ID)); err == nil { // with /etc/hosts and its like
			own := slices.DeleteFunc(s.Mounts, func(m specs.Mount) bool {
				return !strings.HasPrefix(m.Source, filepath.Dir(e.dir(r.ID))+"/") && filepath.Dir(m.Source) != e.dockerDir(r.ID)
			})
			mounts = append(own, mounts...)
		}
		return Within(root, mounts, do)
	})
}

// Within calls do where "/" is the folder root with mounts in it, as inside does.
func Within(root string, mounts []specs.Mount, do func() error) error {
	return thread.Run(func() error {
		if err := enter(root, mounts); err != nil {
			return err
		}
		return do()
	})
}

// files calls do with the folder where a container's files are, which it mounts for that time
// if the container does not run.
func (e *Engine) files(c *Container, do func(root string, running bool) error) error {
	c.work.Lock()
	r := c.Record()
	if r.Running() {
		c.work.Unlock() // a slow reader must not keep it from being stopped
		return do(e.rootfs(r.ID), true)
	}
	defer c.work.Unlock()
	if err := e.mount(&r); err != nil {
		return err
	}
	defer e.unmountVolumes(&r)
	defer e.clean(r.ID) // or the next start does
	return do(e.rootfs(r.ID), false)
}

// enter makes a container's root folder that of the calling thread.
func enter(root string, mounts []specs.Mount) error {
	if err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("cannot create a mount namespace: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return err
	}
	slices.SortStableFunc(mounts, func(a, b specs.Mount) int { return len(a.Destination) - len(b.Destination) })
	var trees []int
	for _, m := range mounts {
		tree, err := unix.OpenTree(unix.AT_FDCWD, m.Source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
		if err != nil {
			return fmt.Errorf("cannot open the volume for %s: %v", m.Destination, err)
		}
		defer unix.Close(tree)
		trees = append(trees, tree)
	}
	if err := cmp.Or(unix.Chroot(root), unix.Chdir("/")); err != nil { // BEFORE any path of the container is followed
		return err
	}
	for i, m := range mounts {
		if err := show(trees[i], m); err != nil {
			return fmt.Errorf("cannot mount the volume at %s: %v", m.Destination, err)
		}
	}
	return nil
}

// show attaches a mount, and makes its place in a container that has never run.
func show(tree int, m specs.Mount) error {
	var source unix.Stat_t
	if err := cmp.Or(unix.Fstat(tree, &source), os.MkdirAll(filepath.Dir(m.Destination), 0o755)); err != nil {
		return err
	}
	if source.Mode&unix.S_IFMT == unix.S_IFDIR { // mostly it is there; if it cannot be, the mount says so
		unix.Mkdir(m.Destination, 0o755)
	} else {
		unix.Mknod(m.Destination, unix.S_IFREG|0o644, 0)
	}
	if (slices.Contains(m.Options, "ro") || slices.Contains(m.Options, "rro")) && canFreeze() { // a link in the container may lead a copy there
		if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}); err != nil {
			return err
		}
	}
	return unix.MoveMount(tree, "", unix.AT_FDCWD, m.Destination, unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_SYMLINKS)
}

// Mount makes the files of a container that does not run visible in a folder, until the
// returned function is called.
func (e *Engine) Mount(c *Container) (root string, unmount func(), err error) {
	c.work.Lock()
	r := c.Record()
	if err := e.mount(&r); err != nil {
		c.work.Unlock()
		return "", nil, err
	}
	return e.rootfs(r.ID), func() {
		e.unmount(r.ID)
		os.RemoveAll(e.run(r.ID))
		c.work.Unlock()
	}, nil
}

// Owner returns the numbers of a user and group such as "me:7", as a container has them. ""
// is root.
func (e *Engine) Owner(c *Container, who string) (uid, gid int, err error) {
	if who == "" {
		return 0, 0, nil
	}
	err = e.files(c, func(root string, _ bool) error {
		user, _, err := findUser(root, who, nil)
		uid, gid = int(user.UID), int(user.GID)
		return err
	})
	return uid, gid, err
}

// User returns whom the first process of a running container runs as.
func (e *Engine) User(c *Container) (specs.User, error) {
	s, err := runtime.ReadSpec(e.run(c.Record().ID))
	if err != nil {
		return specs.User{}, err
	}
	return s.Process.User, nil
}
