package boot

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const systemd = "/sbin/init"

// switchRoot makes the slot the root of everything and becomes systemd.
func (b *boot) switchRoot() error {
	if err := b.latch(); err != nil {
		return err
	}
	if _, err := os.Lstat(sysroot + systemd); err != nil {
		return fmt.Errorf("cannot start systemd: %w", err)
	}
	if b.options.Dev {
		if err := openStore(); err != nil {
			b.say(problem, "kvd will listen on localhost only: %v", err)
		}
	}
	for _, dir := range []string{"/dev", "/proc", "/sys", "/run"} {
		if err := unix.Mount(dir, sysroot+dir, "", unix.MS_MOVE, ""); err != nil {
			return fmt.Errorf("cannot move %s to the new root: %w", dir, err)
		}
	}
	if err := freeInitramfs(); err != nil {
		return err
	}
	if err := unix.Chdir(sysroot); err != nil {
		return fmt.Errorf("cannot enter the new root: %w", err)
	}
	if err := unix.Mount(".", "/", "", unix.MS_MOVE, ""); err != nil {
		return fmt.Errorf("cannot switch root: %w", err)
	}
	if err := unix.Chroot("."); err != nil {
		return fmt.Errorf("cannot enter the new root: %w", err)
	}
	err := unix.Exec(systemd, []string{systemd}, b.systemdEnvironment())
	return fmt.Errorf("cannot start systemd: %w", err)
}

// freeInitramfs deletes the files of the initramfs, which would take memory for ever. It
// stays on that file system, which Run has found to be in memory.
func freeInitramfs() error {
	var root unix.Stat_t
	if err := unix.Lstat("/", &root); err != nil {
		return fmt.Errorf("cannot stat the initramfs: %w", err)
	}
	removeBelow("/", root.Dev)
	return nil
}

func removeBelow(dir string, device uint64) {
	entries, _ := os.ReadDir(dir) // what cannot be read stays
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		var stat unix.Stat_t
		if unix.Lstat(path, &stat) != nil || stat.Dev != device {
			continue
		}
		if e.IsDir() {
			removeBelow(path, device)
		}
		os.Remove(path)
	}
}
