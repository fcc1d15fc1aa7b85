// Package find is the applet find.
package find

import (
	"strings"
	"time"

	"github.com/corebox-os/corebox/applets/files/find/internal/find"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

const example = `find /var/log -name '*.log' -size +10M
find . -type f -mtime +30 -delete
find src ( -name '*.c' -o -name '*.h' ) -exec grep -l main {} +`

// Main looks for files. Its arguments are a language, not options.
func Main(c *cli.Call) error {
	links, args := tree.Physical, c.Args
options:
	for ; len(args) > 0; args = args[1:] {
		switch args[0] {
		case "-P":
			links = tree.Physical
		case "-H":
			links = tree.Operands
		case "-L":
			links = tree.Logical
		case "-help", "--help":
			return help(c)
		case "-version", "--version":
			return c.PrintVersion()
		case "--":
			args = args[1:]
			break options
		default:
			break options
		}
	}
	var roots []string
	for len(args) > 0 && !strings.HasPrefix(args[0], "-") && args[0] != "(" && args[0] != "!" {
		roots = append(roots, args[0])
		args = args[1:]
	}
	if len(roots) == 0 {
		roots = []string{"."}
	}
	e, err := find.Parse(args, links, find.Host{Out: c.Out, Now: time.Now(), Ask: c.Ask, Warn: c.Warn})
	if err != nil {
		return cli.Usagef("cannot parse the expression: %w; see 'find --help'", err)
	}
	return e.Run(roots)
}

func help(c *cli.Call) error {
	o := c.Options("[-H | -L | -P] [PATH...] [EXPRESSION]", example)
	for _, part := range []struct{ name, text string }{
		{"-name, -path PATTERN", "match the name or the whole path; -iname and -ipath ignore case"},
		{"-type f,d,l,p,s,b,c", "file, directory, symlink, pipe, socket, block or character device"},
		{"-size N[ckMG]", "size, rounded up; in all tests N is exactly N, +N more, -N less"},
		{"-mtime, -mmin N", "modified N days or minutes ago; -atime, -amin: accessed; -ctime, -cmin: inode changed"},
		{"-newer FILE", "modified after FILE; -newermt DATE: after DATE"},
		{"-perm MODE", "exactly these permissions; -MODE: all of them; /MODE: any"},
		{"-user, -group NAME", "owner or group; -nouser, -nogroup: an ID without a name"},
		{"-empty, -links N, -inum N", "also -regex, -lname, -samefile, -fstype, -readable, -writable, -executable"},
		{"! A, A B, A -o B, ( A )", "not, and, or, grouping"},
		{"-maxdepth, -mindepth N", "depth below PATH; -xdev stays on one file system, -depth visits contents first"},
		{"-print, -print0, -ls", "print; -printf FORMAT: %p path, %f name, %s size, %TY time, ..."},
		{"-exec COMMAND {} ;", "run a command for each file; {} +: for many at once; -execdir: in the file's directory"},
		{"-ok COMMAND {} ;", "like -exec, but prompt first"},
		{"-follow", "follow symlinks, as -L does"},
		{"-true, -false, -not", "always; never; the same as !"},
		{"-delete, -prune, -quit", "delete; do not descend into the directory; stop"},
	} {
		o.Explain(part.name, part.text)
	}
	return o.PrintHelp()
}
