// Package diff is the applet diff.
package diff

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/strftime"
	"github.com/corebox-os/corebox/pkg/tools/diff"
)

// Exit codes of POSIX: 0 is no difference.
const (
	exitDiffers = 1
	exitTrouble = 2
)

type run struct {
	call      *cli.Call
	context   int // -1 for the plain form
	brief     bool
	same      bool // say which files are identical
	recurse   bool
	absent    bool // a file that is missing is an empty one
	text      bool
	fold      bool
	stripCR   bool
	allBlanks bool
	blanks    bool
	lines     bool // changes of empty lines do not count
	labels    []string
	options   []string // as they were typed, for the titles of -r
	differs   bool
	trouble   bool
	blocks    [2][blockSize]byte // one for each side, for all pairs of files
}

// Main prints the lines in which files differ.
func Main(c *cli.Call) error {
	c.WriteFailure = exitTrouble
	r := &run{call: c, context: -1}
	o := c.Options("FROM TO", "diff -u old.conf new.conf\ndiff -rq /etc /usr/share/factory/etc")
	o.Func(func(string) error { r.context = max(r.context, 3); return nil }, 'u', "", "", "unified format")
	o.Func(func(n string) error { _, err := fmt.Sscan(n, &r.context); return err }, 'U', "unified", "N", "unified format with N lines of context")
	o.Flag(new(bool), 0, "normal", "normal format (default)")
	o.Flag(&r.brief, 'q', "brief", "only report whether files differ")
	o.Flag(&r.same, 's', "report-identical-files", "report identical files")
	o.Flag(&r.recurse, 'r', "recursive", "compare directories recursively")
	o.Flag(&r.absent, 'N', "new-file", "treat missing files as empty")
	o.Flag(&r.text, 'a', "text", "treat binary files as text")
	o.Flag(&r.fold, 'i', "ignore-case", "ignore case")
	o.Flag(&r.allBlanks, 'w', "ignore-all-space", "ignore all white space")
	o.Flag(&r.blanks, 'b', "ignore-space-change", "ignore changes in the amount of white space")
	o.Flag(&r.stripCR, 0, "strip-trailing-cr", "read CRLF as LF")
	o.Flag(&r.lines, 'B', "ignore-blank-lines", "ignore empty lines")
	o.Func(func(label string) error { r.labels = append(r.labels, label); return nil }, 'L', "label", "LABEL", "print LABEL in place of a file's name and time")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if len(files) != 2 {
		return cli.Usagef("expected two files, got %d", len(files))
	}
	for _, arg := range c.Args {
		if strings.HasPrefix(arg, "-") && len(arg) > 1 {
			r.options = append(r.options, arg)
		}
	}
	r.operands(files[0], files[1])
	switch {
	case r.trouble:
		return cli.Exit(exitTrouble)
	case r.differs:
		return cli.Exit(exitDiffers)
	}
	return nil
}

func (r *run) fail(err error) {
	r.trouble = true
	r.call.Warn(err)
}

// files compares two files; with title, their names stand above the differences.
func (r *run) files(from, to string, title bool) {
	a, errA := r.open(from, r.blocks[0][:])
	if errA != nil {
		r.fail(errA)
	} else {
		defer a.close()
	}
	if to == from { // standard input can be read only once
		if errA == nil {
			r.identical(from, to)
		}
		return
	}
	b, err := r.open(to, r.blocks[1][:])
	if err != nil {
		r.fail(err)
		return
	}
	defer b.close()
	if errA != nil {
		return
	}
	if err := r.compare(a, b, title); err != nil {
		r.fail(err)
	}
}

// compare reads the files into memory only if it needs their lines.
func (r *run) compare(a, b *file, title bool) error {
	ignoresSome := r.fold || r.stripCR || r.allBlanks || r.blanks || r.lines
	needsLines := (!r.brief || ignoresSome) && !r.isBinary(a, b)
	if needsLines {
		if err := cmp.Or(a.readRest(), b.readRest()); err != nil {
			return err
		}
	}
	isSame, err := haveSameBytes(a, b)
	switch {
	case err != nil:
		return err
	case isSame:
		r.identical(a.name, b.name)
	case needsLines && !r.isBinary(a, b):
		r.compareLines(a, b, title)
	case r.brief:
		r.differ("Files", a, b)
	default:
		r.differ("Binary files", a, b)
	}
	return nil
}

// isBinary judges by the part of the files that is in memory.
func (r *run) isBinary(a, b *file) bool {
	return !r.text && (bytes.IndexByte(a.text, 0) >= 0 || bytes.IndexByte(b.text, 0) >= 0)
}

func (r *run) differ(what string, a, b *file) {
	r.differs = true
	fmt.Fprintf(r.call.Out, "%s %s and %s differ\n", what, a.name, b.name)
}

func (r *run) compareLines(a, b *file, title bool) {
	w, from, to := r.call.Out, a.name, b.name
	if r.stripCR {
		a.text = bytes.ReplaceAll(a.text, []byte("\r\n"), []byte("\n"))
		b.text = bytes.ReplaceAll(b.text, []byte("\r\n"), []byte("\n"))
	}
	old, new := diff.Lines(a.text), diff.Lines(b.text)
	changes := diff.Changes(old, new, r.key)
	if r.lines {
		changes = withoutEmpty(old, new, changes)
	}
	if len(changes) == 0 {
		r.identical(from, to)
		return
	}
	if r.brief {
		r.differ("Files", a, b)
		return
	}
	r.differs = true
	if title {
		fmt.Fprintf(w, "diff %s\n", strings.Join(append(slices.Clone(r.options), r.title(0, from), r.title(1, to)), " "))
	}
	if r.context < 0 {
		diff.Normal(w, old, new, changes)
		return
	}
	fmt.Fprintf(w, "--- %s\n+++ %s\n", r.label(0, a), r.label(1, b))
	diff.Unified(w, old, new, changes, r.context)
}

func (r *run) identical(from, to string) {
	if r.same {
		fmt.Fprintf(r.call.Out, "Files %s and %s are identical\n", from, to)
	}
}

func (r *run) label(side int, f *file) string {
	return r.title(side, f.name+"\t"+strftime.Format("%Y-%m-%d %H:%M:%S.%N %z", f.time))
}

// title is the label for a side, or else name.
func (r *run) title(side int, name string) string {
	if side < len(r.labels) {
		return r.labels[side]
	}
	return name
}

// key is what of a line counts.
func (r *run) key(line []byte) string {
	if r.fold {
		line = bytes.ToLower(line)
	}
	switch {
	case r.allBlanks:
		return string(bytes.Join(bytes.Fields(line), nil))
	case r.blanks:
		text := bytes.Join(bytes.Fields(line), []byte{' '})
		if bytes.IndexAny(line, " \t") == 0 {
			text = append([]byte{' '}, text...)
		}
		return string(text)
	}
	return string(line)
}

// withoutEmpty leaves out the changes of nothing but empty lines.
func withoutEmpty(a, b [][]byte, changes []diff.Change) []diff.Change {
	return lists.Filter(changes, func(c diff.Change) bool {
		return len(bytes.Trim(bytes.Join(append(a[c.A:c.AEnd:c.AEnd], b[c.B:c.BEnd]...), nil), "\n")) > 0
	})
}
