package shell

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/syntax"
)

// ErrSyntax is what Run returns after it printed where the program is wrong.
var ErrSyntax = errors.New("syntax error")

// Run reads a program line by line and runs each line once it is complete, so that a
// line may define what the next one uses. Bash's language is read, for a reason: it holds
// nearly all of POSIX sh, and the rest of the world's scripts and habits are bash's.
func (sh *Shell) Run(r io.Reader) error { return sh.run(&scriptReader{from: r}) }

// runText runs a string in which every byte counts, such as the operand of eval. An error
// has been printed and is in the exit code.
func (sh *Shell) runText(text string) {
	pinned := sh.linePinned
	sh.linePinned = true
	sh.run(strings.NewReader(parsable(text, true)))
	sh.linePinned = pinned
}

func (sh *Shell) run(r io.Reader) error {
	empty := true
	parser := syntax.NewParser(syntax.Variant(syntax.LangBash))
	// The last line may be replaced by its program, and only the next read tells which
	// one that is.
	var held []*syntax.Stmt
	replaceable := sh.replaceable
	defer func() { sh.replaceable = replaceable }()
	run := func(list []*syntax.Stmt, last bool) bool {
		sh.replaceable = replaceable && last
		if sh.opts[verbose] && len(list) > 0 {
			sh.write(2, programText(&syntax.File{Stmts: list}))
		}
		sh.stmts(list)
		return sh.flow == onward
	}
	for list, err := range parser.InteractiveSeq(r) {
		if err != nil {
			if run(held, false) {
				sh.syntaxError(err)
				return ErrSyntax
			}
			return nil
		}
		if parser.Incomplete() {
			continue
		}
		list = append([]*syntax.Stmt(nil), list...)
		if len(list) == 0 {
			continue
		}
		if empty = false; !replaceable {
			if !run(list, false) {
				return nil
			}
			continue
		}
		if !run(held, false) {
			return nil
		}
		held = list
	}
	if run(held, true); empty {
		sh.status = 0
	}
	return nil
}

func (sh *Shell) syntaxError(err error) {
	var parse syntax.ParseError
	var lang syntax.LangError
	text, pos := err.Error(), syntax.Pos{}
	switch {
	case errors.As(err, &parse):
		text, pos = parse.Text, parse.Pos
	case errors.As(err, &lang):
		pos = lang.Pos
	}
	if sh.evaluating > 0 {
		sh.specialf(pos, "syntax error: %s", text)
	} else {
		sh.fatalf(pos, "syntax error: %s", text)
	}
	sh.status = 2
}

// Input returns the shell's standard input as a program to run. It reads no further than
// the line in hand, because the commands read the same input.
func (sh *Shell) Input() io.Reader { return lineInput{sh} }

type lineInput struct{ sh *Shell }

func (in lineInput) Read(p []byte) (int, error) {
	f := in.sh.file(0)
	if f == nil || len(p) == 0 {
		return 0, io.EOF
	}
	if place, err := unix.Seek(f.fd, 0, io.SeekCurrent); err == nil {
		n, err := unix.Pread(f.fd, p, place)
		if err != nil || n == 0 {
			return 0, io.EOF
		}
		if i := bytes.IndexByte(p[:n], '\n'); i >= 0 {
			n = i + 1
		}
		unix.Seek(f.fd, place+int64(n), io.SeekStart)
		return n, nil
	}
	for n := range p {
		if err := readByte(f.fd, p[n:n+1]); err != nil {
			if n > 0 {
				return n, nil
			}
			return 0, err
		}
		if p[n] == '\n' {
			return n + 1, nil
		}
	}
	return len(p), nil
}

func readByte(fd int, p []byte) error {
	for {
		n, err := unix.Read(fd, p[:1])
		if err == nil && n == 0 {
			return io.EOF
		}
		if err != unix.EINTR {
			return err
		}
	}
}

// RunLast is Run for a program after which nothing follows: its last command may take
// the shell's place.
func (sh *Shell) RunLast(r io.Reader) error {
	sh.replaceable = true
	defer func() { sh.replaceable = false }()
	return sh.Run(r)
}

// ReadProfile runs what a login shell begins with. /etc/profile.d is for /etc/profile to
// read; where that file is missing, the shell does it.
func (sh *Shell) ReadProfile() {
	names := []string{"/etc/profile"}
	if _, err := os.Stat(names[0]); err != nil {
		names, _ = filepath.Glob("/etc/profile.d/*.sh")
	}
	for _, name := range append(names, sh.value("HOME")+"/.profile") {
		f, err := os.Open(name)
		if err != nil {
			continue
		}
		sh.sourced++
		sh.Run(f)
		sh.sourced--
		f.Close()
		if sh.flow == exiting {
			return
		}
		sh.flow = onward
	}
}
