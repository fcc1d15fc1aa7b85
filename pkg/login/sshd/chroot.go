package sshd

import (
	"fmt"
	"os"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/login/internal/sftpserver"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/sftpoptions"
)

// checkChroot says why the ChrootDirectory of a login cannot be used.
func (a admission) checkChroot() error {
	dir := a.settings.Chroot(a.person.User)
	if dir == "" {
		return nil
	}
	if err := sshconfig.CheckRootOwned(dir, os.Stat); err != nil {
		return fmt.Errorf("cannot use ChrootDirectory: %w", err)
	}
	return nil
}

// assumeInChroot confines this process to a directory and makes it the user's.
func (c *connection) assumeInChroot(dir string) error {
	if err := unix.Chroot(dir); err != nil {
		return fmt.Errorf("cannot change the root directory to %s: %w", dir, err)
	}
	if err := os.Chdir("/"); err != nil {
		return err
	}
	if err := c.person.Assume(); err != nil {
		return err
	}
	// SFTP runs in this process here. It must not read its memory, where the host keys are, should
	// the chroot have /proc; nor may its umask reach the programs that the marked thread starts.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return err
	}
	var err error
	c.onMarkedThread(func() { err = unix.Unshare(unix.CLONE_FS) })
	return err
}

// sftpInChroot serves SFTP in this process, because a chroot has no program for it.
func (j *job) sftpInChroot(arguments []string) (run func(), err error) {
	options, err := sftpoptions.Parse(arguments)
	if err != nil {
		return nil, err
	}
	session := sftpserver.Session{
		Options: options, User: j.person.Name, Home: j.person.Home, In: j.channel, Out: j.channel, Err: os.Stderr,
	}
	return func() {
		defer func() { _ = j.channel.Close() }()
		var status struct{ Code uint32 }
		if err := session.Serve(); err != nil {
			j.log.WithError(err).Warn("cannot serve SFTP")
			status.Code = 1
		}
		_, _ = j.channel.SendRequest("exit-status", false, ssh.Marshal(status)) // the client may be gone
	}, nil
}
