package engine

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/box/image/layer"
)

// rootfs is where a running container's files are mounted.
func (e *Engine) rootfs(id string) string { return filepath.Join(e.run(id), "rootfs") }

// upper is what a container has changed of its image, in the form of overlayfs.
func (e *Engine) upper(id string) string { return filepath.Join(e.dir(id), "upper") }

// work is a folder that overlayfs needs beside it.
func (e *Engine) work(id string) string { return filepath.Join(e.dir(id), "work") }

// layers returns the folders below a container's own, the topmost first.
func (e *Engine) layers(r *Record) ([]string, error) {
	var lower []string
	if !r.More.Pause {
		i, err := e.Images.Config(r.ImageID)
		if err != nil {
			return nil, fmt.Errorf("cannot find the files of container %s: %w", r.ID, err)
		}
		lower = e.imageLayers(i)
	}
	top, err := e.places(lower)
	if err != nil {
		return nil, fmt.Errorf("cannot prepare the files of container %s: %w", r.ID, err)
	}
	return append([]string{top}, lower...), nil
}

// Overlay returns the folders that a container's files are made of, by the names that overlayfs and
// Docker have for them.
func (e *Engine) Overlay(c *Container, r *Record) map[string]string {
	if c.lowerDirs.Load() == nil {
		lower, err := e.layers(r)
		if err != nil {
			return nil
		}
		c.lowerDirs.Store(new(strings.Join(lower, ":")))
	}
	return map[string]string{"LowerDir": *c.lowerDirs.Load(), "UpperDir": e.upper(r.ID), "WorkDir": e.work(r.ID), "MergedDir": e.rootfs(r.ID)}
}

// mount puts a container's files together: the layers of its image, and its own on top.
func (e *Engine) mount(r *Record) error {
	lower, err := e.layers(r)
	if err != nil {
		return err
	}
	work := e.work(r.ID)
	if err := os.RemoveAll(work); err != nil { // a volatile mount has left a mark there that forbids the next
		return err
	}
	for _, dir := range []string{e.upper(r.ID), work, e.rootfs(r.ID)} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	if err := e.limitDisk(r); err != nil {
		return err
	}
	if r.More.Users != nil {
		return e.mountShifted(r, lower, e.upper(r.ID), work, e.rootfs(r.ID))
	}
	return mountOverlay(lower, e.upper(r.ID), work, e.rootfs(r.ID), r.fleeting())
}

// fleeting says that nobody misses the files of a container after a power cut.
func (r *Record) fleeting() bool { return r.Host.AutoRemove || r.More.Fleeting }

// places returns a layer with what a container's mounts need and its image lacks: so they do not
// count as changes of the container. All images that lack the same share one, if their /etc, which it
// covers, has the same owner and mode.
func (e *Engine) places(image []string) (dir string, err error) {
	var lacking []string
	set, etc := 0, cmp.Or(layer.Stat(image, "/etc"), &unix.Stat_t{Mode: unix.S_IFDIR | 0o755})
	for bit, name := range []string{"/dev/", "/etc/", "/proc/", "/sys/", "/.dockerenv", "/etc/hostname", "/etc/hosts", "/etc/resolv.conf", "/etc/mtab"} {
		if !layer.Has(image, filepath.Clean(name)) && (etc.Mode&unix.S_IFMT == unix.S_IFDIR || !strings.HasPrefix(name, "/etc/")) {
			lacking, set = append(lacking, name), set|1<<bit
		}
	}
	dir = filepath.Join(e.config.Root, "places", fmt.Sprintf("%d-%o-%d-%d", set, etc.Mode&0o7777, etc.Uid, etc.Gid))
	// An image may give its /etc to anybody: the machine's users must not get there.
	// Each start of a container comes here, and a chmod writes to the disk even if it changes nothing.
	if info, err := os.Stat(filepath.Dir(dir)); err != nil || info.Mode().Perm() != 0o700 {
		if err := cmp.Or(os.MkdirAll(filepath.Dir(dir), 0o700), os.Chmod(filepath.Dir(dir), 0o700)); err != nil {
			return "", err
		}
	}
	for _, name := range append(lacking, "/") { // each time: a power cut may have taken some
		if _, err := os.Lstat(dir + name); err == nil {
			continue
		}
		if err := os.MkdirAll(filepath.Dir(dir+name), 0o755); err != nil {
			return "", err
		}
		if name == "/etc/mtab" {
			err = os.Symlink("/proc/mounts", dir+name)
		} else if !strings.HasSuffix(name, "/") {
			err = unix.Mknod(dir+name, unix.S_IFREG|0o755, 0)
		}
		if err != nil && !errors.Is(err, fs.ErrExist) { // another start was quicker
			return "", err
		}
	}
	if own := layer.Stat([]string{dir}, "/etc"); own != nil && (own.Mode != etc.Mode || own.Uid != etc.Uid || own.Gid != etc.Gid) {
		return dir, errors.Join(os.Chown(dir+"/etc", int(etc.Uid), int(etc.Gid)), unix.Chmod(dir+"/etc", etc.Mode&0o7777))
	}
	return dir, nil
}

// mountOverlay mounts layers, the topmost first. The kernel takes one page of options; an
// image may have more than a hundred layers, so all but the first go by their names in their
// folder, which this thread, and nobody else, makes its own. A volatile mount does not write
// everything to the disk when it ends, nor when a program in it asks for that.
func mountOverlay(lower []string, upper, work, target string, volatile bool) error {
	names := []string{lower[0]}
	for _, dir := range lower[1:] {
		names = append(names, filepath.Base(dir))
	}
	options := "lowerdir=" + strings.Join(names, ":") + ",upperdir=" + upper + ",workdir=" + work
	options += ",index=off,redirect_dir=off,metacopy=off" // whatever the kernel prefers: upper alone has to make a layer
	if len(options+",volatile") >= os.Getpagesize() {     // the kernel would cut them off
		return fmt.Errorf("cannot mount %d layers under so long a path; use a shorter --data-root", len(lower))
	}
	err := thread.Run(func() error {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := unix.Chdir(filepath.Dir(lower[len(lower)-1])); err != nil {
			return err
		}
		if volatile {
			if err := unix.Mount("overlay", target, "overlay", 0, options+",volatile"); !errors.Is(err, unix.EINVAL) { // before Linux 5.10
				return err
			}
		}
		return unix.Mount("overlay", target, "overlay", 0, options)
	})
	if err != nil {
		return fmt.Errorf("cannot mount the layers of the container: %w", err)
	}
	return nil
}

func (e *Engine) unmount(id string) error {
	return errors.Join(removeDetour(id), unmount(e.rootfs(id)), unmount(e.usersPath(id)))
}

// unmount takes a mount away, if there is one.
func unmount(path string) error {
	err := unix.Unmount(path, unix.MNT_DETACH)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
		return nil
	}
	return err
}
