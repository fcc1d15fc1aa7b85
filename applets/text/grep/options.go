package grep

import (
	"errors"
	"io"
	"os"
	"strconv"
	"strings"

	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// options are those that do not go into the search itself.
type options struct {
	flags                        posixre.Flags
	patterns                     []string
	given                        bool // patterns came from -e or -f
	list, without, count         bool
	quiet, silent, null          bool
	recurse, follow, noBinary    bool
	names                        int // 1 with, -1 without, 0 as the operands say
	include, exclude, excludeDir []string
	before, after, around        int
}

// declare names the options and what they set.
func (r *run) declare(c *cli.Call) *cli.Options {
	r.around, r.before, r.after = -1, -1, -1
	example := "grep -rn listen /etc\nps | grep -E 'kvd|boxd'"
	if r.decode != nil {
		example = "zgrep -c error access.log*"
	}
	o := c.Options("[PATTERN] [FILE...]", example)
	set := func(do func(), short rune, long, help string) {
		o.Func(func(string) error { do(); return nil }, short, long, "", help)
	}
	syntax := func(flag posixre.Flags) func() {
		return func() { r.flags = r.flags&^(posixre.Extended|posixre.Fixed|posixre.Perl) | flag }
	}
	set(syntax(posixre.Extended), 'E', "extended-regexp", "patterns are extended regular expressions")
	set(syntax(posixre.Fixed), 'F', "fixed-strings", "patterns are fixed strings")
	set(syntax(0), 'G', "basic-regexp", "patterns are basic regular expressions")
	set(syntax(posixre.Perl), 'P', "perl-regexp", "patterns are Perl regular expressions, without back-references")
	o.Func(func(text string) error { r.add(text); return nil }, 'e', "regexp", "PATTERN", "search for this pattern; repeatable")
	o.Func(func(name string) error { return r.addFile(c, name) }, 'f', "file", "FILE", "read patterns from FILE, one per line")
	set(func() { r.flags |= posixre.FoldCase }, 'i', "ignore-case", "ignore case")
	set(func() { r.flags |= posixre.Word }, 'w', "word-regexp", "match whole words only")
	set(func() { r.flags |= posixre.Line }, 'x', "line-regexp", "match whole lines only")
	o.Flag(&r.search.Invert, 'v', "invert-match", "select the lines that do not match")
	o.Flag(&r.null, 'z', "null-data", "lines end in NUL")

	o.Flag(&r.count, 'c', "count", "print how many lines match")
	set(func() { r.list, r.without = true, false }, 'l', "files-with-matches", "print only the names of files with a match")
	set(func() { r.list, r.without = false, true }, 'L', "files-without-match", "print only the names of files without a match")
	o.Flag(&r.search.Only, 'o', "only-matching", "print only what matches, not the whole line")
	o.Flag(&r.quiet, 'q', "quiet", "print nothing; only set the exit status")
	o.Flag(&r.silent, 's', "no-messages", "suppress errors about unreadable files")
	o.Func(number(&r.search.Max), 'm', "max-count", "N", "stop after N matching lines in each file")
	o.Flag(&r.search.Numbers, 'n', "line-number", "print line numbers")
	o.Flag(&r.search.Offsets, 'b', "byte-offset", "print the byte offset of each line")
	set(func() { r.names = 1 }, 'H', "with-filename", "print file names")
	set(func() { r.names = -1 }, 'h', "no-filename", "print no file names")
	o.Value(&r.label, 0, "label", "NAME", "the name of standard input")
	set(func() { r.search.NameEnd = true }, 'Z', "null", "print a NUL after each file name")
	o.Func(r.color, 0, "color", "[WHEN]", "colour matches: always, never or auto")
	set(func() {}, 0, "line-buffered", "flush after each line (always on)")

	o.Func(number(&r.after), 'A', "after-context", "N", "print N lines after a match")
	o.Func(number(&r.before), 'B', "before-context", "N", "print N lines before a match")
	o.Func(number(&r.around), 'C', "context", "N", "print N lines around a match")
	o.Number(number(&r.around), "lines of context around a match")

	o.Flag(&r.search.Binary, 'a', "text", "treat binary files as text")
	o.Flag(&r.noBinary, 'I', "", "skip binary files")
	o.Flag(&r.recurse, 'r', "recursive", "search directories recursively")
	set(func() { r.recurse, r.follow = true, true }, 'R', "dereference-recursive", "like -r, and follow symlinks")
	o.Func(list(&r.include), 0, "include", "GLOB", "search only files whose name matches")
	o.Func(list(&r.exclude), 0, "exclude", "GLOB", "skip files whose name matches")
	o.Func(list(&r.excludeDir), 0, "exclude-dir", "GLOB", "skip directories whose name matches")
	return o
}

func (r *run) add(text string) {
	r.given = true
	r.patterns = append(r.patterns, strings.Split(text, "\n")...)
}

func (r *run) addFile(c *cli.Call, name string) error {
	in := c.In
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(in)
	r.given = true
	if len(text) > 0 {
		r.add(strings.TrimSuffix(string(text), "\n"))
	}
	return err
}

func (r *run) color(when string) error {
	switch when {
	case "always":
		r.search.Color = true
	case "never":
		r.search.Color = false
	case "", "auto":
		r.search.Color = term.IsTerminal(int(os.Stdout.Fd())) && os.Getenv("TERM") != "dumb"
	default:
		return errors.New("expected always, never or auto")
	}
	return nil
}

// settle works out what the options mean together, for so many files.
func (r *run) settle(files int) {
	s := &r.search
	s.Context = max(r.around, r.before, r.after) >= 0
	s.Before, s.After = max(r.around, 0), max(r.around, 0)
	if r.before >= 0 {
		s.Before = r.before
	}
	if r.after >= 0 {
		s.After = r.after
	}
	if r.null {
		s.End = 0
	}
	s.Silent = r.count || r.list || r.without || r.quiet
	if (r.list || r.without || r.quiet) && s.Max != 0 {
		s.Max = 1
	}
	if r.names == 0 && files > 1 {
		r.names = 1
	}
}

func number(n *int) func(string) error {
	return func(text string) error {
		value, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return errors.New("expected a number of lines")
		}
		*n = int(value)
		return nil
	}
}

func list(values *[]string) func(string) error {
	return func(text string) error { *values = append(*values, text); return nil }
}
