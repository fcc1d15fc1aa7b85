// Package diff is the applet diff.
package diff

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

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

// A file is one side of a comparison.
type file struct {
	name string
	time time.Time
	text []byte
}

func (r *run) read(name string) (file, bool) {
	if name == "-" {
		text, err := io.ReadAll(r.call.In)
		if err != nil {
			r.fail(cli.Cannot("read", "standard input", err))
		}
		return file{name, time.Now(), text}, err == nil
	}
	info, err := os.Stat(name)
	if os.IsNotExist(err) && r.absent {
		return file{name: name, time: time.Unix(0, 0)}, true
	}
	var text []byte
	if err == nil {
		text, err = os.ReadFile(name)
	}
	if err != nil {
		r.fail(cli.Cannot("read", name, err))
		return file{}, false
	}
	return file{name, info.ModTime(), text}, true
}

// files compares two files; with title, their names stand above the differences.
func (r *run) files(from, to string, title bool) {
	a, okA := r.read(from)
	b, okB := a, okA
	if to != from { // standard input can be read only once
		b, okB = r.read(to)
	}
	if !okA || !okB {
		return
	}
	w := r.call.Out
	if bytes.Equal(a.text, b.text) {
		r.identical(from, to)
		return
	}
	if !r.text && (bytes.IndexByte(a.text, 0) >= 0 || bytes.IndexByte(b.text, 0) >= 0) {
		r.differs = true
		if r.brief {
			fmt.Fprintf(w, "Files %s and %s differ\n", from, to)
		} else {
			fmt.Fprintf(w, "Binary files %s and %s differ\n", from, to)
		}
		return
	}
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
	r.differs = true
	if r.brief {
		fmt.Fprintf(w, "Files %s and %s differ\n", from, to)
		return
	}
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

func (r *run) label(side int, f file) string {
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
