package scp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// Send gives the named files to the other side.
func Send(in io.Reader, out io.Writer, names []string, o Options) error {
	p := &peer{Options: o, in: bufio.NewReader(in), out: out}
	if err := p.answer(); err != nil {
		return err
	}
	for _, name := range names {
		if err := p.send(name); err != nil {
			return err
		}
	}
	return p.result(nil)
}

// send returns only errors that end everything.
func (p *peer) send(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return p.refuse(path, err)
	}
	defer f.Close()
	info, err := f.Stat()
	switch {
	case err != nil:
		return p.refuse(path, err)
	case strings.Contains(info.Name(), "\n"):
		return p.refuse(fmt.Sprintf("%q", path), errors.New("its name cannot be sent in the SCP protocol"))
	case info.IsDir() && !p.Recursive:
		return p.refuse(path, errors.New("it is a directory, and -r was not given"))
	case !info.IsDir() && !info.Mode().IsRegular():
		return p.refuse(path, errors.New("it is not a regular file"))
	}
	if p.Times {
		if err := p.offer("T%d 0 %[1]d 0\n", info.ModTime().Unix()); err != nil {
			return one(err)
		}
	}
	if info.IsDir() {
		return one(p.sendFolder(f, info))
	}
	if err := p.offer("C%04o %d %s\n", info.Mode().Perm(), info.Size(), info.Name()); err != nil {
		return one(err)
	}
	if _, err := io.CopyN(p.out, f, info.Size()); err != nil {
		// The other side counts bytes, so the rest cannot be left out.
		return fmt.Errorf("cannot send %s: %w", path, err)
	}
	if err := p.accept(); err != nil {
		return err
	}
	return one(p.answer())
}

func (p *peer) sendFolder(f *os.File, info os.FileInfo) error {
	names, err := f.Readdirnames(-1)
	if err != nil {
		return p.refuse(f.Name(), err)
	}
	if err := p.offer("D%04o 0 %s\n", info.Mode().Perm(), info.Name()); err != nil {
		return err
	}
	for _, name := range names {
		if err := p.send(filepath.Join(f.Name(), name)); err != nil {
			return err
		}
	}
	return p.offer("E\n")
}

// offer sends a line and waits for the answer.
func (p *peer) offer(format string, args ...any) error {
	if _, err := fmt.Fprintf(p.out, format, args...); err != nil {
		return err
	}
	return p.answer()
}

// one forgets an error that concerned one file.
func one(err error) error {
	if errors.Is(err, errRefused) {
		return nil
	}
	return err
}
