package become

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/session"
)

// Su runs a user's shell. It asks for no password: anybody but root gets what `sudo su` gives them.
func Su(c *cli.Call) error {
	var command []string
	var shell string
	var isLogin, keepsEnviron bool
	typed := slices.Clone(c.Args)
	if i := slices.Index(c.Args, "-"); i >= 0 && !slices.Contains(c.Args[:i], "--") {
		c.Args[i] = "--login"
	}
	o := c.Options("[-] [USER [ARGUMENT...]]", "su - app\nsu -s /bin/sh -c 'id' nobody")
	o.Func(func(text string) error { command = []string{"-c", text}; return nil }, 'c', "command", "COMMAND", "pass COMMAND to the shell")
	o.Flag(&isLogin, 'l', "login", "start a login shell in the user's home directory, as - does")
	o.Flag(&keepsEnviron, 'm', "preserve-environment", "keep HOME, SHELL, USER and LOGNAME too")
	o.Flag(&keepsEnviron, 'p', "", "the same as -m")
	o.Value(&shell, 's', "shell", "SHELL", "run SHELL instead of the user's")
	operands, err := parse(c, o)
	if err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return cli.Replace(append([]string{"sudo", "su"}, typed...))
	}
	if len(operands) == 0 {
		operands = []string{"root"}
	}
	person, err := session.Find(session.Files("/"), operands[0])
	if err != nil {
		return err
	}
	if person.UID != 0 && person.Secret.Closed(time.Now()) {
		return fmt.Errorf("cannot become %s: the account has expired", person.Name)
	}
	if keepsEnviron && !isLogin {
		shell = cmp.Or(shell, os.Getenv("SHELL"))
	}
	person.Shell = cmp.Or(shell, person.Shell)
	name, environ := filepath.Base(person.Shell), os.Environ()
	switch {
	case isLogin:
		name, environ = "-"+name, session.Merge(person.Environ(), session.Harmless(environ))
	case !keepsEnviron:
		environ = session.Merge(environ, []string{"HOME=" + person.Home, "SHELL=" + person.Shell, "USER=" + person.Name, "LOGNAME=" + person.Name})
	}
	if command != nil {
		leaveTerminal()
	}
	if err := assume(person, isLogin); err != nil {
		return fmt.Errorf("cannot become %s: %w", person.Name, err)
	}
	return cli.CannotRun(person.Shell, syscall.Exec(person.Shell, slices.Concat([]string{name}, command, operands[1:]), environ))
}

// assume takes a person's identity. Only a login changes the directory.
func assume(person session.Person, isLogin bool) error {
	if isLogin {
		return person.Assume()
	}
	groups := lists.Map(person.Groups, func(gid uint32) int { return int(gid) })
	if err := syscall.Setgroups(groups); err != nil {
		return err
	}
	if err := syscall.Setgid(int(person.GID)); err != nil {
		return err
	}
	return syscall.Setuid(int(person.UID))
}

// leaveTerminal keeps the command from typing into root's shell with TIOCSTI. A session's leader
// has no shell behind it, and would hang up.
func leaveTerminal() {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return
	}
	defer func() { _ = terminal.Close() }()
	if leader, err := unix.Getsid(0); err == nil && leader != os.Getpid() {
		_ = unix.IoctlSetInt(int(terminal.Fd()), unix.TIOCNOTTY, 0) // it is ours, since it opened
	}
}
