// Package chroot is the applet chroot.
package chroot

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/owner"
)

const exitOwn = 125

// Main runs a program that sees a directory as its root, or a shell.
func Main(c *cli.Call) error {
	var person string
	var groups []string
	var stay bool
	o := c.Options("DIR [PROGRAM [ARGUMENT...]]", "chroot /mnt/rescue /bin/sh")
	o.StopAtOperand()
	o.Value(&person, 0, "userspec", "USER:GROUP", "run as this user and group")
	o.Value(&groups, 0, "groups", "GROUP", "supplementary groups")
	o.Flag(&stay, 0, "skip-chdir", "keep the working directory when DIR is /")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) == 0 {
		return cli.ExitWith(exitOwn, errors.New("missing directory; see 'chroot --help'"))
	}
	command := operands[1:]
	if len(command) == 0 {
		command = []string{cmp.Or(os.Getenv("SHELL"), "/bin/sh"), "-i"}
	}
	if err := syscall.Chroot(operands[0]); err != nil {
		return cli.ExitWith(exitOwn, cli.Cannot("change the root to", operands[0], err))
	}
	if !stay {
		if err := os.Chdir("/"); err != nil {
			return cli.ExitWith(exitOwn, cli.Cannot("enter", "the new root", err))
		}
	}
	if err := become(person, groups); err != nil {
		return cli.ExitWith(exitOwn, fmt.Errorf("cannot switch user: %w", err))
	}
	return cli.Replace(command)
}

// become looks names up in the new root.
func become(person string, groups []string) error {
	uid, gid, err := owner.Parse(person)
	if err != nil {
		return err
	}
	if person != "" || groups != nil {
		gids := []int{}
		for _, name := range groups {
			if name = strings.TrimSpace(name); name == "" {
				continue
			}
			id, err := owner.GroupID(name)
			if err != nil {
				return err
			}
			gids = append(gids, int(id))
		}
		if err := syscall.Setgroups(gids); err != nil {
			return err
		}
	}
	if gid != owner.None {
		if err := syscall.Setgid(int(gid)); err != nil {
			return err
		}
	}
	if uid != owner.None {
		return syscall.Setuid(int(uid))
	}
	return nil
}
