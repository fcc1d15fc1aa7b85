// Package join puts a node into a cluster and takes it out: it obtains a grant, and makes the
// node's files and its kvd match it. nodectl and noded both call it.
//
// Every step can be repeated. The state file is the commit point: until it is written the node
// is as before, and afterwards noded finishes the rest, also after a power cut.
package join

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// A Host is the node that this process runs on.
type Host struct {
	Root local.Root
	Log  *logrus.Entry
}

// locked runs work while no other process changes the membership.
func (h Host) locked(ctx context.Context, work func() error) error {
	dir := h.Root.Path(local.Dir)
	err := os.MkdirAll(dir, 0o755)
	var lock *os.File
	if err == nil {
		lock, err = os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	}
	if errors.Is(err, fs.ErrPermission) {
		return errors.New("this needs root: use sudo")
	}
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // it is empty
	for unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		if !clock.Sleep(ctx, 50*time.Millisecond) {
			return errors.New("another process is changing this node's membership; see 'nodectl cluster'")
		}
	}
	if err := h.prepareDir(dir); err != nil {
		return err
	}
	return work()
}

// prepareDir writes nothing on a member, whose noded comes here every few seconds.
func (h Host) prepareDir(dir string) error {
	const mode = 0o755 // kvd needs the way in, whatever the umask
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if info.Mode().Perm() == mode && h.exists(local.StateFile) { // which was written AFTER the sync below
		return nil
	}
	if err := os.Chmod(dir, mode); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

// read returns "" for a file that cannot be read.
func (h Host) read(path string) string {
	data, _ := os.ReadFile(h.Root.Path(path))
	return string(data)
}

func (h Host) exists(path string) bool {
	_, err := os.Lstat(h.Root.Path(path))
	return !errors.Is(err, fs.ErrNotExist)
}

// write replaces a file unless it has the content already.
func (h Host) write(path, content string, mode os.FileMode) error {
	if h.exists(path) && h.read(path) == content {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(h.Root.Path(path)), 0o755); err != nil {
		return err
	}
	defer h.Log.WithField("file", path).Debug("wrote")
	return atomicfile.Write(h.Root.Path(path), []byte(content), mode)
}

func (h Host) remove(paths ...string) error {
	for _, path := range paths {
		if !h.exists(path) {
			continue
		}
		if err := os.Remove(h.Root.Path(path)); err != nil {
			return err
		}
		if err := atomicfile.SyncDir(filepath.Dir(h.Root.Path(path))); err != nil {
			return err
		}
		h.Log.WithField("file", path).Debug("removed")
	}
	return nil
}

func (h Host) systemctl(ctx context.Context, args ...string) error {
	output, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(output))
	}
	h.Log.WithField("args", args).Debug("ran systemctl")
	return nil
}

// BootID tells this boot from others, and from those of a clone.
func (h Host) BootID() string { return strings.TrimSpace(h.read("/proc/sys/kernel/random/boot_id")) }

func (h Host) machineID() string { return strings.TrimSpace(h.read("/etc/machine-id")) }

// defaultName makes a DNS label of the host name.
func (h Host) defaultName() string {
	first, _, _ := strings.Cut(strings.ToLower(strings.TrimSpace(h.read("/proc/sys/kernel/hostname"))), ".")
	name := strings.Map(func(r rune) rune {
		letter, digit := r >= 'a' && r <= 'z', r >= '0' && r <= '9'
		if letter || digit {
			return r
		}
		return '-'
	}, first)
	return cmp.Or(strings.Trim(name[:min(len(name), 63)], "-"), "node")
}
