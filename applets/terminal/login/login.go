// Package login holds the applets that ask for passwords: login, sulogin and passwd.
package login

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/journal"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/account/password"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/login/session"
	"github.com/corebox-os/corebox/pkg/login/session/scope"
)

// A wrong answer costs attempts, and time: guessing at a console is slow.
const (
	attempts = 3
	patience = time.Minute
)

type login struct {
	root  string
	files fs.FS
	delay time.Duration // after a wrong password
	keep  bool          // the environment
}

// Main runs login [NAME].
func Main(c *cli.Call) error {
	l := login{root: "/", delay: 3 * time.Second}
	var trusted string
	o := c.Options("[NAME]", "login core")
	o.Value(&trusted, 'f', "", "NAME", "skip authentication: NAME is already authenticated")
	o.Flag(&l.keep, 'p', "", "keep the environment")
	o.Value(&l.root, 0, "root", "DIR", "read etc/passwd, etc/shadow and the rest below DIR")
	o.Value(&l.delay, 0, "delay", "TIME", "delay after a wrong password")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) > 1 || len(operands) == 1 && trusted != "" {
		return cli.Usagef("expected at most one user name")
	}
	if os.Geteuid() != 0 {
		return errors.New("only root can run login; getty starts it on a console")
	}
	l.files = session.Files(l.root)

	var person session.Person
	if trusted != "" {
		if person, err = session.Find(l.files, trusted); err != nil {
			return cli.Cannot("log in", trusted, err)
		}
	} else if person, err = l.ask(operands); err != nil {
		return err
	}
	if err := person.Refusal(l.files, time.Now()); err != nil {
		return cli.Cannot("log in", person.Name, err)
	}
	return l.start(person)
}

// ask returns somebody who gave the right password.
func (l *login) ask(names []string) (session.Person, error) {
	late := time.AfterFunc(patience, func() {
		fmt.Printf("\nlogin: timed out after %s\n", patience)
		os.Exit(cli.ExitFailure)
	})
	defer late.Stop()
	for range attempts {
		if len(names) == 0 {
			fmt.Print("login: ")
			name, err := tty.ReadLine(os.Stdin)
			if err != nil {
				return session.Person{}, cli.Cannot("read", "the name", err)
			}
			names = []string{strings.TrimSpace(name)}
		}
		answer, err := tty.Secret(os.Stdin, "Password: ")
		if err != nil {
			return session.Person{}, cli.Cannot("read", "the password", err)
		}
		person, err := check(l.files, names[0], answer)
		if err == nil {
			return person, l.renew(person)
		}
		record(journal.PriWarning, "refused a login on %s: %v", terminal(), err)
		time.Sleep(l.delay)
		fmt.Println("Login incorrect")
		names = nil
	}
	return session.Person{}, cli.Exit(cli.ExitFailure)
}

// check takes as long for a name that nobody has as for a wrong password. The error is for
// the journal; it names only people there are, for others may be passwords typed too early.
func check(files fs.FS, name, answer string) (session.Person, error) {
	person, err := session.Find(files, name)
	if errors.Is(err, account.ErrUnknown) {
		password.Hash(answer)
		return person, account.ErrUnknown
	}
	if err != nil {
		return person, err
	}
	if !person.Secret.HasPassword() {
		password.Hash(answer)
		return person, fmt.Errorf("%s has no password", name)
	}
	ok, err := password.Matches(person.Secret.Hash, answer)
	if err != nil {
		return person, fmt.Errorf("cannot check the password of %s: %w", name, err)
	}
	if !ok {
		return person, fmt.Errorf("wrong password for %s", name)
	}
	return person, nil
}

// renew has a password changed that is too old.
func (l *login) renew(person session.Person) error {
	state, days := person.Secret.Password(time.Now())
	switch state {
	case account.PasswordTooOld:
		return fmt.Errorf("cannot log in %s: the password has expired; ask an administrator for a new one", person.Name)
	case account.PasswordMustChange:
		fmt.Println("Your password has expired. Choose a new one.")
		return change(l.root, person.Secret)
	}
	if days >= 0 {
		fmt.Printf("Your password expires in %d days; 'passwd' changes it.\n", days)
	}
	return nil
}

// start becomes the shell of person.
func (l *login) start(person session.Person) error {
	line := terminal()
	record(journal.PriInfo, "%s logged in on %s", person.Name, line)
	id := person.Mark()
	if err := scope.Enter(context.Background(), id, person.UID, "Session of "+person.Name+" on "+line); err != nil {
		fmt.Fprintln(os.Stderr, "login:", err) // the session lives in getty's unit instead
	}
	const groupTTY = 5
	if tty.Is(0) {
		unix.Fchown(0, int(person.UID), groupTTY)
		unix.Fchmod(0, 0o600)
	}
	environ := session.Merge(person.Environ(), []string{"TERM=" + os.Getenv("TERM")})
	if l.keep {
		environ = session.Merge(os.Environ(), environ)
	}
	fmt.Print(person.News(l.files))
	if err := person.Assume(); err != nil {
		return err
	}
	err := unix.Exec(person.Shell, []string{"-" + filepath.Base(person.Shell)}, environ)
	return cli.Cannot("run", person.Shell, err)
}

func terminal() string {
	line, err := os.Readlink("/proc/self/fd/0")
	if err != nil {
		return "an unknown terminal"
	}
	return strings.TrimPrefix(line, "/dev/")
}

// record writes to the journal: standard error is the terminal of a stranger.
func record(priority journal.Priority, format string, args ...any) {
	const authorization = "10" // syslog's facility authpriv
	journal.Send(fmt.Sprintf(format, args...), priority, map[string]string{
		"SYSLOG_IDENTIFIER": "login", "SYSLOG_FACILITY": authorization,
	})
}
