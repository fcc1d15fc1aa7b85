package sshd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/corebox-os/corebox/pkg/account"
	"github.com/corebox-os/corebox/pkg/internal/login/sshconfig"
)

// maxKeyFile is the most that a file with a user's keys may have.
const maxKeyFile = 1 << 20

// maxSystemKeyFile is the same for the administrator's files.
const maxSystemKeyFile = 16 << 20

// readOwn reads a file that admits a user, when nobody else could have
// written it: the file and every directory up to their home, or else up to the root, must belong
// to them or to root, and be writable by no other (StrictModes of OpenSSH).
func (s *Server) readOwn(user account.User, name string) ([]byte, error) {
	return s.readStrictly(user, name, maxKeyFile, false)
}

// readSystem is readOwn for a name below Root. With allowsSticky, a directory may be writable if
// that does not let others replace the files in it.
func (s *Server) readSystem(user account.User, name string, allowsSticky bool) ([]byte, error) {
	return s.readStrictly(user, filepath.Join(s.Root, name), maxSystemKeyFile, allowsSticky)
}

func (s *Server) readStrictly(user account.User, name string, limit int64, allowsSticky bool) ([]byte, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	path, err := filepath.EvalSymlinks(name)
	if err != nil {
		return nil, err
	}
	home, _ := filepath.EvalSymlinks(user.Home) // without one, the checks go up to /
	root, _ := filepath.EvalSymlinks(s.Root)
	text, info, err := s.files().ReadPath(path, limit)
	if err != nil {
		return nil, err
	}
	if s.config.Global().Is("strictmodes", "no") {
		return text, nil
	}
	for at := path; ; at = filepath.Dir(at) {
		isSticky := allowsSticky && info.IsDir() && info.Mode()&fs.ModeSticky != 0
		if err := isSafe(info, at, user.UID, isSticky); err != nil {
			return nil, err
		}
		if at == home || at == root || at == "/" {
			break
		}
		if info, err = os.Lstat(filepath.Dir(at)); err != nil {
			return nil, err
		}
	}
	return text, nil
}

func isSafe(info fs.FileInfo, path string, uid uint32, isSticky bool) error {
	owner := info.Sys().(*syscall.Stat_t).Uid
	if owner != uid && owner != 0 {
		return fmt.Errorf("%s is owned by another user (uid %d)", path, owner)
	}
	if info.Mode().Perm()&0o022 != 0 && !isSticky {
		return fmt.Errorf("others can write to %s: chmod go-w %s", path, path)
	}
	return nil
}

// readKeys puts together what says which keys are a user's: their own file, the
// administrator's, and what the machine was started with (systemd.system-credentials(7)).
// The error is about files that are there and do not count.
func (s *Server) readKeys(user account.User, settings sshconfig.Settings) (text []byte, err error) {
	for i, name := range settings.KeyFiles(user) {
		own, readErr := s.readOwn(user, name)
		if !errors.Is(readErr, fs.ErrNotExist) {
			err = errors.Join(err, readErr)
		}
		if i > 0 {
			text = append(text, '\n')
		}
		text = append(text, own...)
	}
	for _, path := range sshconfig.SystemKeyFiles(user) {
		more, readErr := s.readSystem(user, path, false)
		if readErr != nil && !errors.Is(readErr, fs.ErrNotExist) {
			err = errors.Join(err, readErr)
		}
		text = append(append(text, '\n'), more...)
	}
	return text, err
}
