package sshd

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/login/internal/sftpserver"
	"github.com/corebox-os/corebox/pkg/model/sshconfig/sftpoptions"
)

// ServeSFTP serves one client on standard input and output. arguments are those that may follow
// internal-sftp in sshd_config.
func ServeSFTP(arguments []string) error {
	// A client that may only transfer files must not run code by writing to /proc/self/mem.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot protect the memory of the SFTP server: %w", err)
	}
	options, err := sftpoptions.Parse(arguments)
	if err != nil {
		return err
	}
	session := sftpserver.Session{
		Options: options, User: os.Getenv("USER"), Home: os.Getenv("HOME"), In: os.Stdin, Out: os.Stdout, Err: os.Stderr,
	}
	return session.Serve()
}

// SFTPRequests returns the names of the requests that those arguments can allow and deny.
func SFTPRequests() []string { return sftpoptions.Requests() }
