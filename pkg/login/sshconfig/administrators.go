package sshconfig

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
)

// CheckAdministrators says why none of some users could get a shell from anywhere, or is nil.
func (c Config) CheckAdministrators(root fs.FS, db *account.Database, users []account.User) error {
	host := Host{Root: root, Files: root, needsShell: true}
	reason := errors.New("neither root nor a user with sudo has an SSH key that gives a shell")
	for _, user := range users {
		login := Login{User: user.Name, Groups: GroupNames(db, user)}
		err := c.search([]Login{login}, func(l Login) error {
			settings := c.For(l)
			if _, onlySFTP := InternalSFTP(strings.Join(settings.Args("forcecommand"), " ")); onlySFTP {
				return errors.New("ForceCommand allows only SFTP")
			}
			return host.admits(settings, l, user, true)
		})
		if err == nil {
			return nil
		}
		if len(host.keysOf(user, Settings{})) > 0 {
			reason = err
		}
	}
	return reason
}

func forcesCommand(line []byte) bool {
	_, _, options, _, _ := ssh.ParseAuthorizedKey(line) // a malformed line has none
	return slices.ContainsFunc(options, func(option string) bool { return strings.HasPrefix(strings.ToLower(option), "command=") })
}
