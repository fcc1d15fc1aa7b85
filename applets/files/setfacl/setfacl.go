// Package setfacl is the applet setfacl, which changes the access ACL of files: acl(5).
package setfacl

import (
	"errors"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

const attribute, defaultAttribute = "system.posix_acl_access", "system.posix_acl_default"

// Main changes the entries for named users and groups.
func Main(c *cli.Call) error {
	var edits []edit
	removesAll, editsBeforeRemoval := false, 0
	collect := func(removes bool) func(string) error {
		return func(list string) error {
			for text := range strings.SplitSeq(list, ",") {
				e, err := parseEdit(text, removes)
				if err != nil {
					return err
				}
				edits = append(edits, e)
				if !removesAll {
					editsBeforeRemoval++
				}
			}
			return nil
		}
	}
	o := c.Options("FILE...", "setfacl -m u:backup:r /etc/app/key\nsetfacl -x u:backup /etc/app/key")
	o.Func(collect(false), 'm', "modify", "ENTRY,...", "set entries of the form u:USER:rwX or g:GROUP:rwX")
	o.Func(collect(true), 'x', "remove", "ENTRY,...", "remove entries of the form u:USER or g:GROUP")
	o.Flag(&removesAll, 'b', "remove-all", "remove all such entries, and the default ACL of a directory")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if removesAll {
		edits = edits[editsBeforeRemoval:]
	}
	if len(edits) == 0 && !removesAll || len(files) == 0 {
		return cli.Usagef("expected -m, -x or -b, and a file")
	}
	for _, file := range files {
		if err := change(file, edits, removesAll); err != nil {
			c.Warn(cli.Cannot("change the ACL of", file, err))
		}
	}
	return nil
}

func change(file string, edits []edit, removesAll bool) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	const maxAttribute = 64 << 10
	stored := make([]byte, maxAttribute)
	size, err := unix.Getxattr(file, attribute, stored)
	list := fromMode(info.Mode())
	if err == nil {
		list, err = decode(stored[:size])
	}
	if err != nil && !errors.Is(err, unix.ENODATA) {
		return err
	}
	if removesAll {
		list = plain(list)
		if err := unix.Removexattr(file, defaultAttribute); err != nil && !errors.Is(err, unix.ENODATA) {
			return err
		}
	}
	isExecutable := info.IsDir() || info.Mode()&0o111 != 0
	for _, e := range edits {
		list = e.apply(list, isExecutable)
	}
	return unix.Setxattr(file, attribute, encode(withMask(list)), 0)
}
