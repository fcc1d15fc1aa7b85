// Package toolsimage runs the programs that corebox does not implement itself, such as
// e2fsck, mdadm and mkfs.xfs. They are Debian's builds, listed in rootfs/tools, and come in
// one EROFS file inside the verified root. The file is mounted in a private mount namespace
// only while a program runs. See docs/adr/0030-tools-image.md.
//
// The init of the initramfs and the services of a running node call it, as root. It needs
// neither STATE nor boxd.
package toolsimage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/disk/mount"
)

// Path is the image's file, below the root. The image is mounted over the file's own
// directory, and holds only the libraries that the root lacks.
const Path = "usr/lib/corebox/tools/tools.erofs"

// A Command is one run of a program of the tools image. The program sees the caller's files
// and devices under the caller's paths, and none of its environment.
type Command struct {
	// Root is where the verified root is mounted: /sysroot in the initramfs. Empty means /.
	Root string
	// Name is the program without a directory, such as "e2fsck".
	Name string
	// Args are the arguments that follow the name.
	Args []string
	// Stdin, Stdout and Stderr are as in exec.Cmd: nil means /dev/null.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Run runs the program and waits for it. The end of ctx kills it. If the program started and
// did not exit with status 0, the error wraps an *exec.ExitError. If the image or the program
// is absent, it wraps fs.ErrNotExist.
func (c Command) Run(ctx context.Context) error {
	err := thread.Run(func() error { return c.runInNamespace(ctx) })
	if err != nil {
		return fmt.Errorf("%s failed: %w", c.Name, err)
	}
	return nil
}

// runInNamespace gives the calling thread a mount namespace of its own, so the thread must
// not be used again.
func (c Command) runInNamespace(ctx context.Context) error {
	if c.Name == "" || strings.Contains(c.Name, "/") {
		return fmt.Errorf("%q is not the name of a program", c.Name)
	}
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("cannot create a mount namespace: %w", err)
	}
	// The host's unmounts still arrive here, so a long repair keeps no other disk busy.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("cannot make the mount namespace private: %w", err)
	}
	root := cmp.Or(c.Root, "/")
	image := filepath.Join(root, Path)
	dir := filepath.Dir(image)
	if err := mountImage(image, dir); err != nil {
		return fmt.Errorf("cannot mount the tools image %s: %w", image, err)
	}
	// The namespace would take the mount with it, but only some time after Run has returned.
	defer func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }()

	program := filepath.Join(dir, "usr/sbin", c.Name)
	if _, err := os.Stat(program); err != nil {
		return fmt.Errorf("the tools image has no such program: %w", fs.ErrNotExist)
	}
	// The loader is named here because the initramfs has none where the program expects it.
	libraries, loader := arch.Host().Libraries(), arch.Host().DynamicLinker()
	searchPath := filepath.Join(dir, libraries) + ":" + filepath.Join(root, libraries)
	args := []string{"--inhibit-cache", "--library-path", searchPath, "--argv0", c.Name, program}
	cmd := exec.CommandContext(ctx, filepath.Join(root, loader), append(args, c.Args...)...)
	cmd.Env = environment(dir)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, c.Stdout, c.Stderr
	return cmd.Run()
}

// environment is that of a program of the image that is mounted at dir.
func environment(dir string) []string {
	return []string{
		"PATH=/usr/bin",
		"LC_ALL=C",
		"MKE2FS_CONFIG=" + filepath.Join(dir, "etc/mke2fs.conf"),
		"EXT2FS_NO_MTAB_OK=1",  // the initramfs has /proc/mounts and no /etc/mtab
		"MDADM_NO_UDEV=1",      // no udev rule can call mdadm, so it makes /dev/md/NAME itself
		"MDADM_NO_SYSTEMCTL=1", // the image has none of mdadm's units
	}
}

// mountImage mounts the file directly, which the image's kernel can do. Older kernels, on
// which tests run, need a loop device.
func mountImage(image, dir string) error {
	const flags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV
	err := unix.Mount(image, dir, "erofs", flags, "")
	if !errors.Is(err, unix.ENOTBLK) {
		return err
	}
	config := unix.LoopConfig{Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_READ_ONLY}}
	device, err := mount.AttachLoop("", image, config)
	if err != nil {
		return err
	}
	defer func() { _ = device.Close() }()
	return unix.Mount(device.Name(), dir, "erofs", flags, "")
}
