package login

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/account/password"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/login/session"
)

// Sulogin is what systemd runs on the console of a node that cannot start: a shell for who
// knows root's password. When it ends, systemd goes on with the boot.
func Sulogin(c *cli.Call) error {
	root, force := "/", false
	delay := 3 * time.Second
	o := c.Options("[TTY]", "sulogin /dev/ttyS0")
	o.Flag(&force, 'e', "force", "open the shell without a password when root has none")
	o.Value(&root, 0, "root", "DIR", "read etc/shadow and proc/cmdline below DIR")
	o.Value(&delay, 0, "delay", "TIME", "delay after a wrong password")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) > 0 {
		if err := tty.Own(operands[0]); err != nil {
			return cli.Cannot("open", operands[0], err)
		}
	}
	if tty.Is(0) {
		if err := (tty.Line{}).Reset(0); err != nil {
			return cli.Cannot("prepare", "the terminal", err)
		}
	}
	files := os.DirFS(root)
	person, err := session.Find(files, "root")
	if err != nil {
		// Where even the accounts cannot be read, help is needed most.
		person.Name, person.Home, person.Shell = "root", "/root", "/bin/sh"
	}
	switch {
	case session.IsDevelopment(files), force && !person.Secret.HasPassword():
	case !person.Secret.HasPassword():
		fmt.Println("The node cannot boot, and root has no password for an emergency shell.")
		fmt.Println("If the network is up, run 'journalctl -xb' over SSH for details. Press Enter to try again.")
		tty.ReadLine(os.Stdin)
		return nil
	default:
		fmt.Println("The node cannot boot. Enter the root password for an emergency shell, or press Ctrl-D to try again.")
		for {
			answer, err := tty.Secret(os.Stdin, "Password: ")
			if err != nil {
				return nil
			}
			if ok, err := password.Matches(person.Secret.Hash, answer); ok {
				break
			} else if err != nil {
				return cli.Cannot("check", "the password", err)
			}
			time.Sleep(delay)
			fmt.Println("Login incorrect")
		}
	}
	fmt.Println("Emergency shell. 'systemctl --failed' and 'journalctl -xb' show what failed; Ctrl-D continues the boot.")
	environ := session.Merge(person.Environ(), []string{"TERM=" + os.Getenv("TERM")})
	if os.Chdir(person.Home) != nil {
		os.Chdir("/")
	}
	return cli.Cannot("run", person.Shell, unix.Exec(person.Shell, []string{"-" + filepath.Base(person.Shell)}, environ))
}
