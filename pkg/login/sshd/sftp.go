package sshd

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/bulk"
	"github.com/corebox-os/corebox/pkg/login/internal/sftpserver"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/sftpoptions"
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
	// A pipe that holds a whole response wakes its reader once for it. The output may be no pipe, or over the user's limit.
	_, _ = unix.FcntlInt(os.Stdout.Fd(), unix.F_SETPIPE_SZ, 2*bulk.MaxPiece)
	session := sftpserver.Session{
		Options: options, User: os.Getenv("USER"), Home: os.Getenv("HOME"), In: os.Stdin, Out: os.Stdout, Err: os.Stderr,
	}
	return session.Serve()
}

// SFTPRequests returns the names of the requests that those arguments can allow and deny.
func SFTPRequests() []string { return sftpoptions.Requests() }
