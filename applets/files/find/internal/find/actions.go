package find

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/tools/batch"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

func (p *parser) printer(text func(*tree.File) string) primary {
	return func() (test, error) {
		p.acts = true
		return func(f *tree.File) bool { p.Out.WriteString(text(f)); return true }, nil
	}
}

func (p *parser) deletes() (test, error) {
	p.acts, p.contentsFirst, p.hasDelete = true, true, true
	return func(f *tree.File) bool {
		if f.Name == "." {
			return true // it cannot be removed; what was in it has gone
		}
		flags := 0
		if f.Kind() == unix.S_IFDIR {
			flags = unix.AT_REMOVEDIR
		}
		if err := unix.Unlinkat(f.Dir, f.Name, flags); err != nil {
			p.Warn(fmt.Errorf("cannot remove %s: %w", f.Path, err))
			return false
		}
		return true
	}, nil
}

// executes reads "command {} ;", or "command {} +" for as many files at once as fit.
func (p *parser) executes(inDirectory, asks bool) primary {
	return func() (test, error) {
		p.acts = true
		var command []string
		for {
			word, err := p.next()
			if err != nil {
				return nil, errors.New("it needs a command that ends in ; or in {} + (quote it as \\; in a shell)")
			}
			if word == ";" {
				break
			}
			if last := len(command) - 1; word == "+" && last >= 0 && command[last] == "{}" && !asks {
				return p.together(command[:last], inDirectory)
			}
			command = append(command, word)
		}
		if len(command) == 0 {
			return nil, errors.New("the command is missing")
		}
		return func(f *tree.File) bool {
			shown := f.Path
			if inDirectory {
				shown = "./" + name(f)
			}
			argv := lists.Map(command, func(word string) string { return strings.ReplaceAll(word, "{}", shown) })
			if asks && !p.Ask("run %s", strings.Join(argv, " ")) {
				return false
			}
			return p.run(argv, directory(f, inDirectory)) == nil
		}, nil
	}
}

// together is true for every file; a command that fails makes the whole search fail.
func (p *parser) together(command []string, inDirectory bool) (test, error) {
	if len(command) == 0 {
		return nil, errors.New("the command is missing")
	}
	dir := ""
	files := &batch.Batch{Command: command, Run: func(argv []string) error {
		if err := p.run(argv, dir); err != nil {
			p.Warn(fmt.Errorf("%s failed: %w", command[0], err))
		}
		return nil
	}}
	p.flushes = append(p.flushes, files.Flush)
	return func(f *tree.File) bool {
		path := f.Path
		if inDirectory {
			path = "./" + name(f)
			if next := directory(f, true); next != dir {
				files.Flush()
				dir = next
			}
		}
		if err := files.Add(path); err != nil {
			p.Warn(fmt.Errorf("cannot run %s: %w", command[0], err))
		}
		return true
	}, nil
}

func directory(f *tree.File, wanted bool) string {
	if !wanted {
		return ""
	}
	short := strings.TrimRight(f.Path, "/")
	if slash := strings.LastIndexByte(short, '/'); slash >= 0 {
		return short[:slash+1]
	}
	return "."
}

func (p *parser) run(argv []string, dir string) error {
	p.Out.Flush()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = dir, os.Stdin, os.Stdout, os.Stderr
	err := cmd.Run()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		p.Warn(fmt.Errorf("cannot run %s: %w", argv[0], errors.Unwrap(err)))
	}
	return err
}

func (p *parser) prunes() (test, error) {
	p.hasPrune = true
	return func(*tree.File) bool { p.pruned = true; return true }, nil
}
