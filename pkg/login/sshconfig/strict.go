package sshconfig

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/hostfile"
)

// ErrStrictModes is the cause of the Problem of a file whose owner or mode is unsafe.
var ErrStrictModes = errors.New("ignored under StrictModes")

// CheckMode is StrictModes for one file or directory: it must belong to a user or to root, and be
// writable by no other. With allowsSticky, a directory may be writable if that does not let others
// replace the files in it.
func CheckMode(info fs.FileInfo, name string, uid uint32, allowsSticky bool) error {
	if stat, known := info.Sys().(*hostfile.Stat); known && stat.Uid != uid && stat.Uid != 0 {
		return fmt.Errorf("%s is owned by another user (uid %d)", name, stat.Uid)
	}
	isSticky := allowsSticky && info.IsDir() && info.Mode()&fs.ModeSticky != 0
	if info.Mode().Perm()&0o022 != 0 && !isSticky {
		return fmt.Errorf("others can write to %s: chmod go-w %s", name, name)
	}
	return nil
}

// checkModes says why sshd would ignore a file that exists, for a user. The error is a Problem.
func (s Settings) checkModes(root fs.FS, name string, user account.User, allowsSticky bool) error {
	if s.Is("strictmodes", "no") {
		return nil
	}
	file := path.Join("/", name)
	for at := file; ; at = path.Dir(at) {
		info, err := fs.Stat(root, cmp.Or(Below(at), "."))
		if err != nil {
			return nil // it is missing, or hidden from this process
		}
		if err := CheckMode(info, at, user.UID, allowsSticky); err != nil {
			return Problem{Warning, Origin{File: file}, fmt.Sprintf("%v: %v", ErrStrictModes, err), ErrStrictModes}
		}
		if at == "/" || at == path.Clean(user.Home) {
			return nil
		}
	}
}

func (s Settings) checkCAModes(root fs.FS, user account.User) error {
	if !s.Has("trustedusercakeys") {
		return nil
	}
	return s.checkModes(root, s.Value("trustedusercakeys"), user, true)
}

// findIgnored says why sshd would ignore one of the administrator's files of keys for a user.
func (s Settings) findIgnored(root fs.FS, user account.User) (err error) {
	for _, name := range SystemKeyFiles(user) {
		err = cmp.Or(err, s.checkModes(root, name, user, false))
	}
	return cmp.Or(err, s.checkCAModes(root, user))
}

// CheckKeyFiles warns of the administrator's files of keys that sshd would ignore.
func (c Config) CheckKeyFiles(root fs.FS) (problems Problems) {
	db, err := account.Read(root)
	if err != nil {
		return nil // the accounts are unknown
	}
	settings := c.Global()
	for _, user := range db.Users {
		var problem Problem
		if errors.As(settings.findIgnored(root, user), &problem) && !slices.Contains(problems, problem) {
			problems = append(problems, problem)
		}
	}
	return problems
}
