// Package sftpserver is the SFTP server of sshd and of the applet sftp-server: github.com/pkg/sftp
// behind a filter that carries out the options of sftp-server(8).
package sftpserver

import (
	"errors"
	"fmt"
	"io"
	"log/syslog"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/pkg/sftp"

	"github.com/corebox-os/corebox/pkg/login/sshconfig/sftpoptions"
)

// A Session is one client's.
type Session struct {
	sftpoptions.Options
	User, Home string // for the tokens of Directory
	In         io.Reader
	Out        io.Writer
	Err        io.Writer
}

// Serve answers requests until the input ends. It sets the umask of the process.
func (s Session) Serve() error {
	dir, err := s.directory()
	if err != nil {
		return err
	}
	if s.Umask >= 0 {
		syscall.Umask(s.Umask)
	}
	f := newFilter(s, dir)
	defer f.closeAppenders()
	if s.Logs && s.ToStderr {
		f.log = s.Err
	} else if s.Logs {
		// Without /dev/log, as in most chroots, nothing is logged.
		if log, err := syslog.New(syslog.Priority(s.Facility)|syslog.LOG_INFO, "sftp-server"); err == nil {
			defer func() { _ = log.Close() }()
			f.log = log
		}
	}
	options := []sftp.ServerOption{sftp.WithServerWorkingDirectory(dir), sftp.WithMaxTxPacket(maxData), sftp.WithAllocator()}
	if s.ReadOnly {
		options = append(options, sftp.ReadOnly())
	}
	server, err := sftp.NewServer(f, options...)
	if err != nil {
		return err
	}
	if err := server.Serve(); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// directory returns where relative paths start. As in OpenSSH, that is the working directory if
// the one of -d is missing.
func (s Session) directory() (string, error) {
	if s.Directory != "" {
		dir := strings.NewReplacer("%%", "%", "%d", s.Home, "%u", s.User).Replace(s.Directory)
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			return filepath.Abs(dir)
		}
		_, _ = fmt.Fprintf(s.Err, "sftp-server: cannot start in %s\n", dir)
	}
	return syscall.Getwd()
}
