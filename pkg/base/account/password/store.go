//go:build !client

package password

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// Store writes the line of one user into etc/shadow below root.
func Store(root string, secret account.Secret) error {
	lock, err := os.OpenFile(filepath.Join(root, "etc/.pwd.lock"), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	// The lock of lckpwdf(3), which other tools for these files take as well.
	if err := unix.FcntlFlock(lock.Fd(), unix.F_SETLKW, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		return err
	}
	now := filepath.Join(root, "etc/shadow")
	text, err := os.ReadFile(now)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	changed := []byte(secret.Replace(string(text)))
	return atomicfile.Write(now, changed, 0o600)
}
