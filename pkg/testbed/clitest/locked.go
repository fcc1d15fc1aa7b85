package clitest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// UseLocked replaces /usr, and with it /bin and /lib, by the packages that scripts/peers pins. It
// affects ONLY the calling goroutine and the programs that it starts: subtests still see the host.
// It works only in corebox's own repository, and skips the test without root, or with -short.
func UseLocked(t *testing.T) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("mounting the locked programs needs root")
	}
	need.Long(t) // the first call downloads them
	usr, err := lockedUsr()
	if err != nil {
		t.Fatal(err)
	}
	if sameFile(usr, "/usr") { // in a test that another one has started
		return
	}
	runtime.LockOSThread() // never unlocked, so that no other goroutine gets this thread
	if err := mountUsr(usr); err != nil {
		t.Fatalf("cannot mount %s: %v", usr, err)
	}
}

// SameAsLocked is SameAsDebian with the locked programs in place of the host's.
func SameAsLocked(t *testing.T, files []string) { compare(t, files, UseLocked) }

var lockedUsr = sync.OnceValues(func() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; dir != "/"; dir = filepath.Dir(dir) {
		// Reading the directory also tells go test's cache that the result depends on the locks.
		if _, err := os.ReadDir(dir + "/scripts/peers"); err != nil {
			continue
		}
		unpack := exec.Command(dir + "/scripts/peers/unpack")
		unpack.Env = append(os.Environ(), "PATH="+hostPath)
		unpack.Stderr = os.Stderr
		out, err := unpack.Output()
		if err != nil {
			return "", fmt.Errorf("cannot unpack the locked programs: %w", err)
		}
		return strings.TrimSpace(string(out)) + "/usr", nil
	}
	return "", errors.New("cannot find scripts/peers above the working directory")
})

// hostPath is PATH before Main puts the applets first.
var hostPath = os.Getenv("PATH")

func sameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

// mountUsr gives the thread a mount namespace in which /usr is a read-only view of dir.
func mountUsr(dir string) error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return err
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return err
	}
	if err := unix.Mount(dir, "/usr", "", unix.MS_BIND, ""); err != nil {
		return err
	}
	return unix.Mount("", "/usr", "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, "")
}
