// Package scp is the far side of `scp -O`: the protocol that scp had from rcp before it
// took to SFTP, and that old and small clients still speak. The applet scp calls it, where
// sshd starts that for a client; there is no near side.
//
// One side sends a line for each file ("C0644 12 name", then the contents), each folder
// ("D0755 0 name", what is in it, "E") and before them their times ("T1700000000 0 1700000000
// 0"). The other answers each with a zero byte, or with 1 and a line that says what is wrong.
package scp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// Options are those that both sides must know.
type Options struct {
	Recursive bool // folders too
	Times     bool // and modes, as they are on the other side
	Folder    bool // the target must be one
}

// A peer is the other side.
type peer struct {
	Options
	in     *bufio.Reader
	out    io.Writer
	failed bool
}

// ErrFailed says that not all could be copied; the other side knows what.
var ErrFailed = errors.New("cannot copy everything")

// errRefused is an answer that concerns one file.
var errRefused = errors.New("refused by the other side")

func (p *peer) accept() error {
	_, err := p.out.Write([]byte{0})
	return err
}

// refuse tells the other side what is wrong with one file. The next one may be well.
func (p *peer) refuse(what string, err error) error {
	p.failed = true
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	_, err = fmt.Fprintf(p.out, "\x01scp: cannot copy %s: %v\n", what, err)
	return err
}

// answer waits for what the other side says of the last line or file.
func (p *peer) answer() error {
	code, err := p.in.ReadByte()
	if err != nil || code == 0 {
		return err
	}
	text, err := p.in.ReadString('\n')
	if err != nil {
		return err
	}
	p.failed = true
	if code != 1 {
		return errors.New(text)
	}
	return errRefused
}

func (p *peer) result(err error) error {
	if err == nil && p.failed {
		return ErrFailed
	}
	return err
}
