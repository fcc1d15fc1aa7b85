package sysext

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// A layer must not change while it is merged, so each merge makes new ones in these directories.
const (
	topLayers    = "/run/corebox-sysext"
	copiedLayers = aside + "/copies"
)

func newLayer(dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	return os.MkdirTemp(dir, "")
}

// layers returns all that newLayer has made.
func layers() []string {
	top, _ := filepath.Glob(topLayers + "/*") // the patterns are valid
	copied, _ := filepath.Glob(copiedLayers + "/*")
	return append(top, copied...)
}

// withCopies runs a merge that sees copies in place of the directory extensions in /etc. The kernel
// stacks two overlays, and /etc is one. runc needs one on top of /usr, or else it copies this
// whole program into memory for each process that it starts in a container.
func withCopies(images []image, merge func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with its mount namespace
		for _, i := range images {
			dir, _ := filepath.EvalSymlinks(i.Path) // the merge reports the error
			if !strings.HasPrefix(dir, "/etc/") || !isDir(dir) || !isOverlay(dir) {
				continue
			}
			if err := coverWithCopy(dir); err != nil {
				warn(fmt.Errorf("cannot copy %s, so containers start slowly: %w; move it to /var/lib/extensions", dir, err))
			}
		}
		result <- merge()
	}()
	return <-result
}

func isOverlay(dir string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(dir, &stat) == nil && stat.Type == unix.OVERLAYFS_SUPER_MAGIC
}

// coverWithCopy affects only this thread. Its mounts outside /etc still reach the node.
func coverWithCopy(dir string) error {
	layer, err := newLayer(copiedLayers)
	if err != nil {
		return err
	}
	if output, err := exec.Command("/usr/bin/cp", "-a", dir, layer+"/root").CombinedOutput(); err != nil {
		warn(os.RemoveAll(layer))
		return fmt.Errorf("%w: %.200s", err, output)
	}
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return err
	}
	if err := unix.Mount("", "/etc", "", unix.MS_SLAVE|unix.MS_REC, ""); err != nil {
		return err
	}
	return unix.Mount(layer+"/root", dir, "", unix.MS_BIND, "")
}
