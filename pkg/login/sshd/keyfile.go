package sshd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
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
		if err := sshconfig.CheckMode(info, at, user.UID, allowsSticky); err != nil {
			return nil, err
		}
		if at == home || at == root || at == "/" {
			return text, nil
		}
		if info, err = os.Lstat(filepath.Dir(at)); err != nil {
			return nil, err
		}
	}
}

// A keyFile is one source of a user's keys.
type keyFile struct {
	name string
	text []byte
}

// readKeys returns what says which keys are a user's: their own file, the
// administrator's, and what the machine was started with (systemd.system-credentials(7)).
// The error is about files that are there and do not count.
func (s *Server) readKeys(user account.User, settings sshconfig.Settings) (files []keyFile, err error) {
	add := func(name string, text []byte, readErr error) {
		if readErr == nil {
			files = append(files, keyFile{name, text})
		} else if !errors.Is(readErr, fs.ErrNotExist) {
			err = errors.Join(err, readErr)
		}
	}
	for _, name := range settings.KeyFiles(user) {
		text, readErr := s.readOwn(user, name)
		add(name, text, readErr)
	}
	for _, name := range sshconfig.SystemKeyFiles(user) {
		text, readErr := s.readSystem(user, name, false)
		add("/"+name, text, readErr)
	}
	return files, err
}

// findIn returns the rights of the first line that admits a key. A refusal names its file.
func findIn(files []keyFile, login authorized.Login, key ssh.PublicKey) (authorized.Rights, error) {
	reason := authorized.ErrUnlisted
	for _, file := range files {
		rights, err := login.Find(file.text, key)
		if err == nil {
			return rights, nil
		}
		if !errors.Is(err, authorized.ErrUnlisted) {
			reason = fmt.Errorf("%s: %w", file.name, err)
		}
	}
	return authorized.Rights{}, reason
}
