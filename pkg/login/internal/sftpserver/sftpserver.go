// Package sftpserver is the SFTP server of sshd and of the applet sftp-server. It speaks version 3 of the protocol as OpenSSH's
// server does, and carries out the options of sftp-server(8). See docs/adr/0246-own-sftp-server.md.
package sftpserver

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/syslog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/account"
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

// A server carries out one request after the other, so each sees the effects of all before it.
type server struct {
	Session
	dir        string
	log        io.Writer
	operations []operation
	accounts   func() *account.Database
	handles    map[string]*handle
	opened     int    // counts the handles
	data       []byte // for the response to a read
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
	srv := &server{
		Session: s, dir: dir, log: io.Discard, operations: operations(), accounts: sync.OnceValue(readAccounts),
		handles: map[string]*handle{}, data: make([]byte, maxPacket),
	}
	if s.Logs && s.ToStderr {
		srv.log = s.Err
	} else if s.Logs {
		// Without /dev/log, as in most chroots, nothing is logged.
		if log, err := syslog.New(syslog.Priority(s.Facility)|syslog.LOG_INFO, "sftp-server"); err == nil {
			defer func() { _ = log.Close() }()
			srv.log = log
		}
	}
	err = srv.serve()
	for _, h := range srv.handles {
		_ = h.Close() // the client has left
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func readAccounts() *account.Database {
	accounts, err := account.Read(os.DirFS("/"))
	if err != nil { // as in most chroots
		return &account.Database{}
	}
	return accounts
}

func (s *server) serve() error {
	in, buffer := bufio.NewReader(s.In), make([]byte, maxPacket)
	var out body
	for {
		packet, err := readPacket(in, buffer)
		if err != nil {
			return err
		}
		kind, d := packet[0], &decoder{rest: packet[1:]}
		id := d.uint32() // or the client's version
		out = out[:0].uint32(0)
		if kind == typeInit {
			out = append(out, s.greeting()...)
		} else {
			r, err := s.respond(kind, d)
			if err != nil || r.kind == 0 {
				r = status(err)
			}
			out = append(append(out, r.kind).uint32(id), r.body...)
		}
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := s.Out.Write(out); err != nil {
			return err
		}
	}
}

// readPacket returns a packet without its length. It has at least a type and an ID.
func readPacket(in io.Reader, buffer []byte) ([]byte, error) {
	if _, err := io.ReadFull(in, buffer[:4]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(buffer)
	if length < 5 || length > maxPacket {
		return nil, fmt.Errorf("cannot read a request of %d bytes", length)
	}
	_, err := io.ReadFull(in, buffer[:length])
	return buffer[:length], err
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
