// Package become lets members of a group run commands as root, or as anybody, without a
// setuid bit: corebox is one file, and a bit on it would be on every applet.
//
// The applet become is the client of Ask. systemd's become.socket takes its call and
// starts, for each, an instance of become@.service, which is root and runs Serve. The
// kernel says who calls (SO_PEERCRED). The client hands over its own standard files, so
// that pipes and redirections cost nothing; a terminal stays the client's, which shows
// there what happens on a new one that belongs to the command.
//
// See docs/adr/0004-become.md.
package become

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// A Request is what the client wants. It is followed by single bytes, each the number of a
// signal for the command.
type Request struct {
	User       string   // whom to become, by name or as #UID; empty: the default of sudoers
	Command    []string // empty: their shell
	Dir        string
	Environ    []string
	Set        []string // NAME=VALUE, which sudoers must allow; of Environ only the harmless part passes
	OnTerminal bool     // the first file is a terminal that may control the command

	Group       string // the command's primary group, by name or as #GID; without User the caller stays who they are
	Umask       int    // the caller's, which the command's never falls below unless sudoers says so
	KeepEnviron bool   // pass on all of Environ that sudoers does not delete
	SetHome     bool   // HOME is the target's even so
	InHome      bool   // start a login shell in the target's home directory instead of Dir

	Validate bool   // run nothing, only check that the caller may use sudo
	List     bool   // run nothing, list the caller's rules or check Command
	About    string // with List: another user
}

// A Result is how it ended.
type Result struct {
	Code  int    // exit code; 128 and the signal's number for a command that a signal ended
	Error string // why the command did not run

	Output   string `json:",omitempty"` // of List
	Warnings string `json:",omitempty"` // about sudoers, one a line
}

// maxRequest is somewhat more than what the kernel takes as arguments and environment.
const maxRequest = 8 << 20

// send writes a request, with the three standard files of the command.
func send(conn *net.UnixConn, r Request, files [3]*os.File) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if len(text) > maxRequest {
		return unix.E2BIG
	}
	rights := unix.UnixRights(int(files[0].Fd()), int(files[1].Fd()), int(files[2].Fd()))
	if _, _, err := conn.WriteMsgUnix(binary.BigEndian.AppendUint32(nil, uint32(len(text))), rights, nil); err != nil {
		return err
	}
	_, err = conn.Write(text)
	return err
}

// receive reads a request. The caller closes the files, also when there is an error.
func receive(conn *net.UnixConn) (r Request, files []*os.File, err error) {
	size, control := make([]byte, 4), make([]byte, unix.CmsgSpace(3*4))
	n, controlSize, _, _, err := conn.ReadMsgUnix(size, control)
	if err != nil {
		return r, nil, err
	}
	if files, err = filesIn(control[:controlSize]); err != nil {
		return r, files, err
	}
	if _, err := io.ReadFull(conn, size[n:]); err != nil { // a stream may come in pieces
		return r, files, err
	}
	length := binary.BigEndian.Uint32(size)
	if length > maxRequest {
		return r, files, fmt.Errorf("a request of %d bytes", length)
	}
	text := make([]byte, length)
	if _, err := io.ReadFull(conn, text); err != nil {
		return r, files, err
	}
	return r, files, json.Unmarshal(text, &r)
}

func filesIn(control []byte) (files []*os.File, err error) {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return nil, err
	}
	for _, m := range messages {
		fds, err := unix.ParseUnixRights(&m)
		if err != nil {
			return files, err
		}
		for _, fd := range fds {
			unix.CloseOnExec(fd)
			files = append(files, os.NewFile(uintptr(fd), "standard file"))
		}
	}
	if len(files) != 3 {
		return files, errors.New("a request without its three file descriptors")
	}
	return files, nil
}
