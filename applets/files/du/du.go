// Package du is the applet du.
package du

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/glob"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

type inode struct{ device, number uint64 }

type counter struct {
	walk                         tree.Walk
	apparent, separate, countAll bool
	files, inodes, manyOperands  bool
	depth                        int
	least, most                  uint64 // of what is printed
	exclude                      []string
	seen                         map[inode]bool
	sums                         []uint64 // of the directories that are open, by depth
	total                        uint64
	print                        func(uint64, string)
}

// Main prints how much disk space files and directories take.
func Main(c *cli.Call) error {
	var summary, grandTotal, zero, bytes bool
	format := size.In(1024)
	n := counter{depth: -1, most: math.MaxUint64, seen: map[inode]bool{}}
	o := c.Options("[FILE...]", "du -sh /var/log\ndu -xhd1 / | sort -h")
	use := func(f size.Format) func(string) error { return func(string) error { format = f; return nil } }
	follow := func(links tree.Links) func(string) error {
		return func(string) error { n.walk.Links = links; return nil }
	}
	o.Flag(&summary, 's', "summarize", "print only a total for each operand")
	o.Value(&n.depth, 'd', "max-depth", "N", "print directories down to N levels below the operands")
	o.Flag(&n.files, 'a', "all", "print files, too")
	o.Flag(&grandTotal, 'c', "total", "print a grand total")
	o.Func(use(size.Human), 'h', "human-readable", "", "print sizes like 1.5K and 12M")
	o.Func(use(size.HumanSI), 0, "si", "", "like -h, in powers of 1000")
	o.Func(use(size.In(1<<10)), 'k', "", "", "print blocks of 1024 bytes (default)")
	o.Func(use(size.In(1<<20)), 'm', "", "", "print blocks of 1 MiB")
	o.Func(func(text string) (err error) { format, err = size.ParseFormat(text); return err }, 'B', "block-size", "SIZE", "print blocks of SIZE")
	o.Flag(&n.apparent, 0, "apparent-size", "print apparent sizes instead of disk usage")
	o.Flag(&bytes, 'b', "bytes", "like --apparent-size -B1")
	o.Flag(&n.inodes, 0, "inodes", "count inodes, not space")
	o.Flag(&n.walk.OneDevice, 'x', "one-file-system", "stay on one file system")
	o.Flag(&n.separate, 'S', "separate-dirs", "do not include subdirectories in a directory's size")
	o.Flag(&n.countAll, 'l', "count-links", "count hard-linked files once per link")
	o.Value(&n.exclude, 0, "exclude", "PATTERN", "exclude files whose name or path matches")
	o.Func(n.setThreshold, 't', "threshold", "SIZE", "print only what has at least SIZE, or at most SIZE if it is negative")
	o.Func(follow(tree.Operands), 'D', "dereference-args", "", "follow symlinks on the command line")
	o.Func(follow(tree.Operands), 'H', "", "", "like -D")
	o.Func(follow(tree.Logical), 'L', "dereference", "", "follow every symlink")
	o.Func(follow(tree.Physical), 'P', "no-dereference", "", "follow no symlink (default)")
	o.Flag(&zero, '0', "null", "end each line with a NUL, not a newline")
	paths, err := o.Parse()
	if err != nil {
		return err
	}
	if summary && n.depth > 0 {
		return cli.Usagef("cannot combine -s and -d %d", n.depth)
	}
	if summary {
		n.depth = 0
	}
	if bytes {
		n.apparent, format = true, size.In(1)
	}
	if n.inodes {
		format = size.In(1)
	}
	if len(paths) == 0 {
		paths = []string{"."}
	}
	end := map[bool]string{false: "\n", true: "\x00"}[zero]
	n.print = func(amount uint64, path string) { fmt.Fprintf(c.Out, "%s\t%s%s", format(amount), path, end) }
	n.manyOperands = len(paths) > 1
	n.walk.Visit, n.walk.Leave = n.visit, n.leave
	n.walk.Failed = func(_ *tree.File, err error) { c.Warn(err) }
	for _, path := range paths {
		n.sums = []uint64{0}
		if err := n.walk.From(path); err != nil {
			return err
		}
		n.total += n.sums[0]
	}
	if grandTotal {
		n.print(n.total, "total")
	}
	return nil
}

func (n *counter) setThreshold(text string) error {
	text, isNegative := strings.CutPrefix(text, "-")
	amount, err := size.Parse(text)
	n.least, n.most = amount, math.MaxUint64
	if isNegative {
		n.least, n.most = 0, amount
	}
	return err
}

func (n *counter) visit(f *tree.File) error {
	stat, err := f.Stat()
	if err != nil {
		if !errors.Is(err, unix.ENOENT) { // it may have gone since the directory was read
			n.walk.Failed(f, cli.Cannot("access", f.Path, err))
		}
		return fs.SkipDir
	}
	for _, pattern := range n.exclude {
		if glob.Match(pattern, filepath.Base(f.Path), false) || glob.Match(pattern, f.Path, false) {
			return fs.SkipDir
		}
	}
	if n.walk.OneDevice && n.walk.Elsewhere(f) {
		return fs.SkipDir
	}
	id := inode{stat.Dev, stat.Ino}
	isDirectory := f.Kind() == unix.S_IFDIR
	if !n.countAll && (n.manyOperands || n.walk.Links == tree.Logical || !isDirectory && stat.Nlink > 1) {
		if n.seen[id] {
			return fs.SkipDir
		}
		n.seen[id] = true
	}
	if isDirectory {
		n.sums = append(n.sums, 0)
	}
	return nil
}

func (n *counter) leave(f *tree.File) error {
	stat, err := f.Stat()
	if err != nil {
		return err
	}
	amount := uint64(stat.Blocks) * 512
	isDirectory := f.Kind() == unix.S_IFDIR
	switch {
	case n.inodes:
		amount = 1
	case n.apparent && (isDirectory || f.Kind() == unix.S_IFREG || f.Kind() == unix.S_IFLNK):
		amount = uint64(stat.Size)
	case n.apparent:
		amount = 0
	}
	shown := amount
	last := len(n.sums) - 1
	if isDirectory {
		shown += n.sums[last]
		n.sums = n.sums[:last]
		last--
	}
	if !isDirectory || !n.separate || f.Depth == 0 {
		n.sums[last] += shown
	} else {
		n.total += shown
	}
	isListed := (isDirectory || n.files || f.Depth == 0) && (n.depth < 0 || f.Depth <= n.depth)
	if isListed && n.least <= shown && shown <= n.most {
		n.print(shown, f.Path)
	}
	return nil
}
