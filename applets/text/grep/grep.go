// Package grep is the applets grep, egrep and fgrep.
package grep

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/applets/text/grep/internal/grep"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/plainfile"
	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// Exit codes as POSIX has them; a match is 0.
const (
	exitNoMatch = 1
	exitTrouble = 2
)

// A run is one call of grep.
type run struct {
	options
	call    *cli.Call
	search  grep.Search
	decode  func(io.Reader) (io.ReadCloser, error)
	label   string
	output  fs.FileInfo // if matches go to a regular file
	matched bool
	trouble bool
	parents []fs.FileInfo // the directories being searched, outermost first
}

// Main prints the lines of files that match a pattern.
func Main(c *cli.Call) error { return Decoding(c, nil) }

// Decoding is Main with each input passed through decode, unless that is nil.
func Decoding(c *cli.Call, decode func(io.Reader) (io.ReadCloser, error)) error {
	c.WriteFailure = exitTrouble
	r := &run{call: c, decode: decode, label: "(standard input)", search: grep.Search{Max: -1, End: '\n'}}
	switch c.Name {
	case "egrep":
		r.flags = posixre.Extended
	case "fgrep":
		r.flags = posixre.Fixed
	}
	files, err := r.declare(c).Parse()
	if err != nil {
		return err
	}
	if !r.given {
		if len(files) == 0 {
			return cli.Usagef("missing pattern; see '%s --help'", c.Name)
		}
		r.add(files[0])
		files = files[1:]
	}
	if r.names == 0 && r.recurse && (len(files) == 0 || cli.IsDirectory(files[0])) {
		r.names = 1
	}
	r.settle(len(files))
	printsMatches := !r.quiet && !r.list && !r.without && !r.count && r.search.Max != 1
	if info, err := os.Stdout.Stat(); err == nil && info.Mode().IsRegular() && printsMatches {
		r.output = info
	}
	if len(r.patterns) > 0 {
		if r.search.Pattern, err = posixre.CompileAny(r.patterns, r.flags); err != nil {
			return cli.ExitWith(exitTrouble, err)
		}
	}
	switch {
	case len(files) > 0:
		for _, name := range files {
			r.operand(name)
		}
	case r.recurse:
		r.folder(".", "")
	default:
		r.operand("-")
	}
	switch {
	case r.trouble && !(r.quiet && r.matched):
		return cli.Exit(exitTrouble)
	case !r.matched:
		return cli.Exit(exitNoMatch)
	}
	return cli.Exit(cli.ExitOK)
}

func (r *run) fail(err error) {
	r.trouble = true
	if !r.silent {
		r.call.Warn(err)
	}
}

func (r *run) operand(name string) {
	if r.quiet && r.matched {
		return
	}
	if name == "-" {
		r.read(r.label, r.call.In)
		return
	}
	info, err := os.Stat(name)
	switch {
	case err != nil:
		r.fail(cli.Cannot("open", name, err))
	case !info.IsDir():
		r.file(name)
	case r.recurse:
		r.folder(name, name)
	default:
		r.fail(fmt.Errorf("cannot search %s: it is a directory; use -r", name))
	}
}

// folder searches all files below path; shown stands for it in their names.
func (r *run) folder(path, shown string) {
	if info, err := os.Stat(path); r.follow && err == nil {
		if slices.ContainsFunc(r.parents, func(parent fs.FileInfo) bool { return os.SameFile(parent, info) }) {
			fmt.Fprintf(r.call.Err, "%s: %s: warning: recursive directory loop\n", r.call.Name, path)
			return
		}
		r.parents = append(r.parents, info)
		defer func() { r.parents = r.parents[:len(r.parents)-1] }()
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		r.fail(cli.Cannot("open", path, err))
	}
	for _, entry := range entries {
		name := entry.Name()
		if shown != "" {
			name = strings.TrimSuffix(shown, "/") + "/" + name
		}
		mode := entry.Type()
		if mode&fs.ModeSymlink != 0 {
			info, err := os.Stat(name)
			if !r.follow {
				continue
			} else if err != nil {
				r.fail(cli.Cannot("open", name, err))
				continue
			}
			mode = info.Mode()
		}
		switch {
		case r.quiet && r.matched:
			return
		case mode.IsDir() && !matches(r.excludeDir, entry.Name()):
			r.folder(name, name)
		case mode.IsRegular():
			r.file(name)
		}
	}
}

func (r *run) file(name string) {
	base := filepath.Base(name)
	if matches(r.exclude, base) || len(r.include) > 0 && !matches(r.include, base) {
		return
	}
	f, err := plainfile.Open(name)
	if err != nil {
		r.fail(cli.Cannot("open", name, err))
		return
	}
	defer f.Close()
	r.read(name, f)
}

func matches(globs []string, name string) bool {
	return slices.ContainsFunc(globs, func(glob string) bool {
		ok, _ := filepath.Match(strings.TrimSuffix(glob, "/"), name)
		return ok
	})
}

func (r *run) read(name string, in io.Reader) {
	if r.isOutput(in) {
		r.fail(fmt.Errorf("cannot search %s: it is also the output", name))
		return
	}
	if r.decode != nil {
		plain, err := r.decode(in)
		if err != nil {
			r.fail(cli.Cannot("read", name, err))
			return
		}
		defer plain.Close()
		in = plain
	}
	shown := ""
	if r.names > 0 {
		shown = name
	}
	search := &r.search
	search.SkipBinary = r.noBinary
	result, err := search.Run(r.call.Out, shown, in)
	if err != nil && !errors.Is(err, io.EOF) {
		r.fail(cli.Cannot("read", name, err))
	}
	selected := result.Count > 0
	r.matched = r.matched || selected
	switch {
	case r.quiet:
	case r.list && selected, r.without && !selected:
		search.PrintName(r.call.Out, name)
	case r.count && !r.list && !r.without:
		search.PrintCount(r.call.Out, shown, result.Count)
	case result.Hidden:
		r.call.Out.Flush()
		fmt.Fprintf(r.call.Err, "%s: %s: binary file matches\n", r.call.Name, name)
	}
}

// isOutput finds `grep -r x . >found`, which would fill the disk.
func (r *run) isOutput(in io.Reader) bool {
	file, ok := in.(*os.File)
	if !ok || r.output == nil {
		return false
	}
	info, err := file.Stat()
	return err == nil && os.SameFile(info, r.output)
}
