package login

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/account/password"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/login/session"
)

// Passwd runs passwd [USER].
//
// Only root can write the file of passwords, and no program of a node has a setuid bit. So
// for anybody else passwd calls itself through become, which members of the group wheel may
// use; there it asks for the old password first. Others need an administrator.
func Passwd(c *cli.Call) error {
	root := "/"
	var lock, unlock, status, own bool
	o := c.Options("[USER]", "passwd\nbecome passwd core\nbecome passwd --lock core")
	o.Flag(&lock, 'l', "lock", "lock the password; SSH keys keep working")
	o.Flag(&unlock, 'u', "unlock", "undo --lock")
	o.Flag(&status, 'S', "status", "print the password status")
	o.Flag(&own, 0, "own", "prompt for the old password first")
	o.Value(&root, 0, "root", "DIR", "change the files below DIR")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) > 1 {
		return cli.Usagef("expected at most one user name")
	}
	files := os.DirFS(root)
	db, err := account.Read(files)
	if err != nil {
		return cli.Cannot("read", "the accounts", err)
	}
	me, err := db.FindUID(uint32(os.Getuid()))
	if err != nil {
		return cli.Cannot("find", "your account", err)
	}
	name := me.Name
	if len(operands) == 1 {
		name = operands[0]
	}
	if os.Geteuid() != 0 {
		if name != me.Name || lock || unlock || status {
			return fmt.Errorf("cannot change %s: only root can; try 'become passwd'", name)
		}
		argv := []string{"become", "passwd", "--own", name}
		return cli.Cannot("run", "become", unix.Exec("/proc/self/exe", argv, os.Environ()))
	}

	person, err := session.Find(files, name)
	if err != nil {
		return cli.Cannot("change", "the password", err)
	}
	secret := person.Secret
	switch {
	case status:
		fmt.Fprintln(c.Out, describe(secret))
		return nil
	case lock:
		secret.Hash = "!" + strings.TrimPrefix(secret.Hash, "!")
		return password.Store(root, secret)
	case unlock:
		if secret.Hash = strings.TrimPrefix(secret.Hash, "!"); !secret.HasPassword() {
			return fmt.Errorf("cannot unlock %s: there is no password; set one with 'passwd %s'", name, name)
		}
		return password.Store(root, secret)
	case own && secret.HasPassword():
		answer, err := tty.Secret(os.Stdin, "Old password: ")
		if err != nil {
			return cli.Cannot("read", "the old password", err)
		}
		if _, err := check(files, name, answer); err != nil {
			time.Sleep(time.Second)
			return errors.New("cannot change the password: the old one is incorrect")
		}
	}
	if err := change(root, secret); err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "Password updated for %s.\n", name)
	return nil
}

func describe(s account.Secret) string {
	state := "no password"
	switch {
	case s.HasPassword():
		state = "has a password"
	case strings.HasPrefix(s.Hash, "!$"):
		state = "locked"
	}
	if s.Changed > 0 {
		state += ", changed " + time.Unix(int64(s.Changed)*86400, 0).UTC().Format(time.DateOnly)
	}
	return s.Name + ": " + state
}
