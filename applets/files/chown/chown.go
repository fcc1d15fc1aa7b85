// Package chown is the applets chown and chgrp.
package chown

import (
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

type changer struct {
	call                              *cli.Call
	uid, gid                          uint32
	names                             owner.Names
	recursive, verbose, changes, mute bool
	links                             bool // change symlinks themselves
}

// Main changes the user and group that files belong to.
func Main(c *cli.Call) error {
	return run(c, "[USER][:[GROUP]]", "chown -R core:core /home/core\nchown :adm /var/log/app.log", owner.Parse)
}

// Chgrp changes the group only.
func Chgrp(c *cli.Call) error {
	return run(c, "GROUP", "chgrp -R adm /var/log/app", func(text string) (uint32, uint32, error) {
		gid, err := owner.GroupID(text)
		return owner.None, gid, err
	})
}

func run(c *cli.Call, operand, example string, parse func(string) (uid, gid uint32, err error)) error {
	m := changer{call: c}
	var reference string
	var dereference bool
	policy := tree.Physical
	follow := func(links tree.Links) func(string) error {
		return func(string) error { policy = links; return nil }
	}
	o := c.Options(operand+" FILE...", example)
	o.Flag(&m.recursive, 'R', "recursive", "change directories recursively")
	o.Func(func(string) error { m.links, dereference = true, false; return nil }, 'h', "no-dereference", "", "change symlinks, not their targets")
	o.Func(func(string) error { m.links, dereference = false, true; return nil }, 0, "dereference", "", "change the targets of symlinks (default without -R)")
	o.Func(follow(tree.Operands), 'H', "", "", "with -R, follow a symlink that is named on the command line")
	o.Func(follow(tree.Logical), 'L', "", "", "with -R, follow every symlink to a directory")
	o.Func(follow(tree.Physical), 'P', "", "", "with -R, follow no symlink (default)")
	o.Flag(&m.changes, 'c', "changes", "print the files whose owner changes")
	o.Flag(&m.verbose, 'v', "verbose", "print every file")
	o.Flag(&m.mute, 'f', "silent", "suppress errors")
	o.Value(&reference, 0, "reference", "FILE", "use the owner of FILE")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if reference != "" {
		var stat unix.Stat_t
		if err := unix.Stat(reference, &stat); err != nil {
			return cli.Cannot("find", reference, err)
		}
		m.uid, m.gid = stat.Uid, stat.Gid
		if c.Name == "chgrp" {
			m.uid = owner.None
		}
	} else if len(files) > 0 {
		if m.uid, m.gid, err = parse(files[0]); err != nil {
			return fmt.Errorf("cannot change the owner: %w", err)
		}
		files = files[1:]
	}
	if len(files) == 0 {
		return cli.Usagef("missing owner or file; see '%s --help'", c.Name)
	}
	switch {
	case !m.recursive && !m.links:
		policy = tree.Operands
	case !m.recursive:
		policy = tree.Physical
	case policy == tree.Physical && dereference:
		return cli.Usagef("-R with --dereference needs -H or -L")
	case policy == tree.Physical:
		m.links = true
	}
	w := tree.Walk{Links: policy, Visit: m.visit, Failed: func(_ *tree.File, err error) { m.warn(err) }}
	for _, name := range files {
		if err := w.From(name); err != nil {
			return err
		}
	}
	return nil
}

func (m *changer) visit(f *tree.File) error {
	var before *unix.Stat_t // only a report needs it
	if m.verbose || m.changes {
		var err error
		before, err = f.Stat()
		if err != nil {
			m.warn(cli.Cannot("access", f.Path, err))
			return nil
		}
	}
	flags := 0
	if m.links {
		flags = unix.AT_SYMLINK_NOFOLLOW
	}
	if err := unix.Fchownat(f.Dir, f.Name, int(int32(m.uid)), int(int32(m.gid)), flags); err != nil {
		m.warn(cli.Cannot("change the owner of", f.Path, err))
	} else if before != nil {
		m.report(f.Path, before)
	}
	if !m.recursive {
		return fs.SkipDir
	}
	return nil
}

func (m *changer) report(path string, before *unix.Stat_t) {
	uid, gid := m.uid, m.gid
	if uid == owner.None {
		uid = before.Uid
	}
	if gid == owner.None {
		gid = before.Gid
	}
	if m.verbose || m.changes && (uid != before.Uid || gid != before.Gid) {
		fmt.Fprintf(m.call.Out, "%s: %s:%s -> %s:%s\n", path,
			m.names.User(before.Uid), m.names.Group(before.Gid), m.names.User(uid), m.names.Group(gid))
	}
}

func (m *changer) warn(err error) {
	if m.mute {
		m.call.Fail()
		return
	}
	m.call.Warn(err)
}
