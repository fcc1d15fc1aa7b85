// Package cp is the applet cp.
package cp

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/internal/replace"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/tools/filecopy"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

// Main copies files.
func Main(c *cli.Call) error {
	var archive, verbose, update, hard, symbolic, parents, followed bool
	var existing byte // the last of -i and -n
	var backup replace.Backup
	var dest cli.Destination
	copier := filecopy.Copier{Links: tree.Logical}
	o := c.Options("FILE... DESTINATION", "cp notes.txt backup/\ncp -a /etc etc.old\ncp -u *.html /srv/www")
	do := func(set func()) func(string) error { return func(string) error { set(); return nil } }
	follow := func(links tree.Links) func(string) error {
		return do(func() { copier.Links, followed = links, true })
	}
	o.Flag(&copier.Recursive, 'r', "recursive", "copy directories recursively")
	o.Flag(&copier.Recursive, 'R', "", "like -r")
	o.Flag(&archive, 'a', "archive", "archive mode: -r -P --preserve=all")
	o.Func(do(func() { keep(&copier.Keep, "mode,ownership,timestamps") }), 'p', "", "", "preserve mode, owner and times")
	o.Func(func(list string) error { return keep(&copier.Keep, list) }, 0, "preserve", "[LIST]", "preserve mode, ownership, timestamps, links, xattr or all")
	o.Func(do(func() { copier.Force = true }), 'f', "force", "", "remove a destination that cannot be written to")
	o.Func(do(func() { existing = 'i' }), 'i', "interactive", "", "prompt before overwriting")
	o.Func(do(func() { existing = 'n' }), 'n', "no-clobber", "", "do not overwrite existing files")
	o.Flag(&update, 'u', "update", "copy only if the source is newer or the destination is missing")
	o.Flag(&copier.Unlink, 0, "remove-destination", "remove each destination file before writing it")
	o.Func(follow(tree.Logical), 'L', "dereference", "", "follow every symlink (default without -r)")
	o.Func(follow(tree.Operands), 'H', "", "", "follow symlinks on the command line")
	o.Func(follow(tree.Physical), 'P', "no-dereference", "", "copy symlinks as symlinks (default with -r)")
	o.Func(do(func() { copier.Links, followed, copier.Keep.HardLinks = tree.Physical, true, true }), 'd', "", "", "like -P --preserve=links")
	o.Flag(&hard, 'l', "link", "create hard links instead of copies")
	o.Flag(&symbolic, 's', "symbolic-link", "create symlinks instead of copies")
	o.Flag(&copier.OneDevice, 'x', "one-file-system", "stay on one file system")
	o.Flag(&parents, 0, "parents", "recreate the source's parent directories under DESTINATION")
	o.Flag(&verbose, 'v', "verbose", "print each file copied")
	o.Func(func(string) error { return nil }, 0, "reflink", "[WHEN]", "use reflinks where the file system supports them (always on)")
	o.Func(func(string) error { return nil }, 0, "sparse", "WHEN", "preserve holes in sparse files (always on)")
	backup.Declare(o)
	o.Destination(&dest)
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	files, err := dest.Of(operands, cli.IsDirectory)
	if err != nil {
		return err
	}
	if archive {
		copier.Recursive, copier.Keep = true, filecopy.All
	}
	if !followed && copier.Recursive {
		copier.Links = tree.Physical
	}
	copier.Unlink = copier.Unlink || backup.IsOn()
	switch {
	case hard:
		copier.Instead = os.Link
	case symbolic:
		copier.Instead = os.Symlink
	}
	var restore func() error // of the backup whose place is being written
	copier.Copied = func(from, to string) {
		restore = nil
		if verbose {
			fmt.Fprintf(c.Out, "%s -> %s\n", from, to)
		}
	}
	copier.Failed = func(err error) {
		if restore != nil {
			err, restore = errors.Join(err, restore()), nil
		}
		c.Warn(err)
	}
	copier.Replace = func(from, to string, old, new *unix.Stat_t) bool {
		if update && !newer(new.Mtim, old.Mtim) {
			return false
		}
		if existing == 'n' || existing == 'i' && !c.Ask("overwrite %s", to) {
			return false
		}
		mayUnlink := copier.Force || copier.Unlink || existing == 'i' || backup.IsOn()
		if copier.Instead != nil && !mayUnlink {
			c.Warn(cli.Cannot("create link", to, unix.EEXIST))
			return false
		}
		if !backup.IsOn() {
			return true
		}
		var err error
		restore, err = backup.Make(from, to)
		if err == nil {
			err = os.WriteFile(to, nil, 0o600) // the copier expects a file in that place
		}
		if err != nil {
			copier.Failed(err)
		}
		return err == nil
	}
	for _, from := range files {
		to := dest.For(from)
		if parents {
			to = filepath.Join(dest.Path, from)
			if err := os.MkdirAll(filepath.Dir(to), 0o777); err != nil {
				c.Warn(cli.Cannot("create directory", filepath.Dir(to), err))
				continue
			}
		}
		copier.Copy(from, to)
	}
	return nil
}

func newer(a, b unix.Timespec) bool { return a.Sec > b.Sec || a.Sec == b.Sec && a.Nsec > b.Nsec }

func keep(k *filecopy.Keep, list string) error {
	list = cmp.Or(list, "mode,ownership,timestamps")
	parts := map[string]*bool{"mode": &k.Mode, "ownership": &k.Owner, "timestamps": &k.Times, "links": &k.HardLinks, "xattr": &k.Attributes}
	for name := range strings.SplitSeq(list, ",") {
		switch {
		case parts[name] != nil:
			*parts[name] = true
		case name == "all":
			*k = filecopy.All
		default:
			return fmt.Errorf("expected mode, ownership, timestamps, links, xattr or all")
		}
	}
	return nil
}
