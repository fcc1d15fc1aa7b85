package scp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/plainfile"
)

// Receive puts what the other side sends at target, or into it when that is a folder.
func Receive(in io.Reader, out io.Writer, target string, o Options) error {
	p := &peer{Options: o, in: bufio.NewReader(in), out: out}
	info, err := os.Stat(target)
	isFolder := err == nil && info.IsDir()
	if o.Folder && !isFolder {
		if err == nil {
			err = errors.New("it is not a directory")
		}
		return p.result(p.refuse("to "+target, err))
	}
	if err := p.accept(); err != nil {
		return err
	}
	return p.result(p.receive(target, isFolder))
}

// A line announces a file or a folder.
type line struct {
	kind byte // C or D
	mode fs.FileMode
	size int64
	name string
}

func parse(text string) (line, error) {
	l := line{}
	if _, err := fmt.Sscanf(text, "%c%o %d ", &l.kind, &l.mode, &l.size); err != nil || l.size < 0 || l.mode&^0o7777 != 0 {
		return l, fmt.Errorf("protocol error: %q", text)
	}
	if fields := strings.SplitN(text, " ", 3); len(fields) == 3 {
		l.name = fields[2]
	}
	if l.name == "" || l.name == "." || l.name == ".." || strings.Contains(l.name, "/") {
		return l, fmt.Errorf("invalid file name %q", l.name)
	}
	l.mode = l.mode.Perm()
	return l, nil
}

// receive takes everything up to the end of a folder, or of all.
func (p *peer) receive(target string, isFolder bool) error {
	var modified time.Time
	for {
		text, err := p.in.ReadString('\n')
		if err == io.EOF && text == "" {
			return nil
		}
		if err != nil {
			return err
		}
		text = strings.TrimSuffix(text, "\n")
		switch text[:min(1, len(text))] {
		case "\x01": // the other side misses a file; the next one may be there
			p.failed = true
			continue
		case "\x02":
			return errors.New(text[1:])
		case "E":
			return p.accept()
		case "T":
			var seconds int64
			if _, err := fmt.Sscanf(text, "T%d ", &seconds); err != nil {
				return fmt.Errorf("protocol error: %q", text)
			}
			modified = time.Unix(seconds, 0)
			err = p.accept()
		case "C", "D":
			var l line
			if l, err = parse(text); err != nil {
				break
			}
			path := target
			if isFolder {
				path = filepath.Join(target, l.name)
			}
			if l.kind == 'D' {
				err = p.receiveFolder(path, l, modified)
			} else {
				err = p.receiveFile(path, l, modified)
			}
			modified = time.Time{}
		default:
			err = fmt.Errorf("protocol error: %q", text)
		}
		if err != nil {
			return err
		}
	}
}

func (p *peer) receiveFolder(path string, l line, modified time.Time) error {
	if !p.Recursive {
		return errors.New("cannot receive a directory without -r")
	}
	if err := os.Mkdir(path, l.mode|0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return p.refuse("to "+path, err)
	}
	if err := p.accept(); err != nil {
		return err
	}
	if err := p.receive(path, true); err != nil {
		return err
	}
	return p.keep(path, l, modified)
}

func (p *peer) receiveFile(path string, l line, modified time.Time) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, l.mode)
	if err != nil {
		return p.refuse("to "+path, err)
	}
	defer f.Close()
	if err := p.accept(); err != nil {
		return err
	}
	contents := io.LimitReader(p.in, l.size)
	_, problem := io.Copy(f, contents)
	if _, err := io.Copy(io.Discard, contents); err != nil {
		return err
	}
	if err := p.answer(); err != nil { // the other side says whether it could read all
		return one(err)
	}
	if problem = errors.Join(problem, f.Close()); problem == nil {
		problem = p.keep(path, l, modified)
	}
	if problem != nil {
		return p.refuse("to "+path, problem)
	}
	return p.accept()
}

// keep gives a file the mode and the time that it has on the other side, if asked to.
func (p *peer) keep(path string, l line, modified time.Time) error {
	if !p.Times || modified.IsZero() {
		return nil
	}
	if err := os.Chmod(path, l.mode); err != nil {
		return err
	}
	return plainfile.SetTimes(path, modified, modified)
}
