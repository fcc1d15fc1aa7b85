// Package find is the language of find(1): an expression of tests and actions that is
// evaluated for every file of a tree (POSIX, find, and the additions of GNU findutils
// that scripts use).
package find

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

// A Host is what an expression needs of the program that it runs in.
type Host struct {
	Out  *bufio.Writer
	Now  time.Time
	Ask  func(format string, args ...any) bool // for -ok
	Warn func(error)                           // the search goes on
}

// An Expression is what Parse made of the arguments.
type Expression struct {
	Host
	Links tree.Links

	test               test
	acts               bool // something in it prints or changes; else what is true is printed
	minDepth, maxDepth int
	contentsFirst      bool
	oneDevice          bool
	flushes            []func() error // of commands that wait for more arguments

	names        owner.Names
	types        map[uint64]string // of file systems, by device
	root         string
	pruned, done bool
}

// A test is a part of the expression. Actions are tests too: they say whether they worked.
type test func(*tree.File) bool

// Run searches the trees that roots name.
func (e *Expression) Run(roots []string) error {
	w := tree.Walk{
		Links: e.Links, OneDevice: e.oneDevice, Visit: e.visit,
		Failed: func(_ *tree.File, err error) { e.Warn(err) },
	}
	if e.contentsFirst {
		w.Leave = e.leave
	}
	for _, root := range roots {
		e.root = root
		if err := w.From(root); errors.Is(err, fs.SkipAll) {
			break
		} else if err != nil {
			return err
		}
	}
	for _, flush := range e.flushes {
		if err := flush(); err != nil {
			return err
		}
	}
	return nil
}

func (e *Expression) visit(f *tree.File) error {
	if e.Links == tree.Logical && f.Kind() == unix.S_IFLNK && unix.Faccessat(f.Dir, f.Name, unix.F_OK, 0) == unix.ELOOP {
		e.Warn(fmt.Errorf("cannot access %s: %w", f.Path, unix.ELOOP))
		return fs.SkipDir
	}
	deepest := e.maxDepth >= 0 && f.Depth >= e.maxDepth
	if e.contentsFirst && !deepest {
		return nil
	}
	e.pruned = false
	if err := e.leave(f); err != nil {
		return err
	}
	if deepest || e.pruned {
		return fs.SkipDir
	}
	return nil
}

func (e *Expression) leave(f *tree.File) error {
	if f.Depth < e.minDepth {
		return nil
	}
	if e.test(f) && !e.acts {
		e.Out.WriteString(f.Path + "\n")
	}
	if e.done {
		return fs.SkipAll
	}
	return nil
}

// stat returns nil, and says why, when nothing is known of the file.
func (e *Expression) stat(f *tree.File) *unix.Stat_t {
	stat, err := f.Stat()
	if err != nil {
		e.Warn(fmt.Errorf("cannot access %s: %w", f.Path, err))
		return nil
	}
	return stat
}
