// Package getty is the applet getty: it makes a terminal ready for a person, shows who is
// there, asks for a name and becomes login. systemd's units call it agetty.
package getty

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/terminal/getty/internal/issue"
	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/login/session"
)

type getty struct {
	autologin, developer string
	login, root          string
	keepBaud, local      bool
}

// Main runs getty TTY [BAUD] [TERM].
func Main(c *cli.Call) error {
	g := getty{root: "/"}
	o := c.Options("TTY [BAUD[,BAUD...]] [TERM]", "getty --keep-baud ttyS0 115200 vt220\ngetty --autologin core tty1 linux")
	o.Value(&g.autologin, 'a', "autologin", "USER", "log USER in automatically")
	o.Value(&g.developer, 0, "autologin-dev", "USER", "like --autologin, only on a development image (kernel parameter corebox.dev)")
	o.Value(&g.login, 'l', "login-program", "FILE", "run FILE instead of login")
	o.Value(&g.root, 0, "root", "DIR", "read etc/issue, etc/shadow and proc/cmdline below DIR")
	o.Flag(&g.keepBaud, 0, "keep-baud", "keep the baud rate set by the kernel; BAUD is the fallback")
	o.Flag(&g.local, 'L', "local-line", "local line: ignore carrier detect")
	o.Flag(new(bool), 0, "noclear", "ignored: the screen is never cleared")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	line, bauds, term, err := arrange(operands)
	if err != nil {
		return err
	}
	if g.lacksUART(line) {
		return cli.ExitWith(exitNoPort, fmt.Errorf("this host has no serial port at %s", line))
	}
	if line != "-" {
		path := line
		if !filepath.IsAbs(path) {
			path = "/dev/" + path
		}
		if err := tty.Own(path); err != nil {
			return cli.Cannot("open", path, err)
		}
	} else if link, err := os.Readlink("/proc/self/fd/0"); err == nil {
		line = link
	}
	if err := g.prepare(bauds); err != nil {
		return cli.Cannot("prepare", line, err)
	}
	if term == "" {
		term = terminalType(os.Getenv("TERM"))
	}
	return g.ask(strings.TrimPrefix(line, "/dev/"), term)
}

// exitNoPort tells serial-getty@.service that there is nothing to restart.
const exitNoPort = 6

// lacksUART recognises a ttyS device that Linux creates although no hardware is behind it.
func (g *getty) lacksUART(line string) bool {
	const unknownPort = "0"
	kind, err := os.ReadFile(filepath.Join(g.root, "sys/class/tty", filepath.Base(line), "type"))
	return err == nil && strings.TrimSpace(string(kind)) == unknownPort
}

// arrange sorts the operands out: the speed may stand before the terminal, as in
// inittab's days.
func arrange(operands []string) (line string, bauds []uint32, term string, err error) {
	if len(operands) == 0 || len(operands) > 3 {
		return "", nil, "", cli.Usagef("missing terminal, as in 'getty ttyS0'")
	}
	speed := slices.IndexFunc(operands[:min(2, len(operands))], func(s string) bool { return strings.Trim(s, "0123456789,") == "" })
	if speed >= 0 {
		for rate := range strings.SplitSeq(operands[speed], ",") {
			baud, err := strconv.ParseUint(rate, 10, 32)
			if err != nil {
				return "", nil, "", cli.Usagef("invalid baud rate %q", rate)
			}
			bauds = append(bauds, uint32(baud))
		}
		operands = slices.Delete(slices.Clone(operands), speed, speed+1)
	}
	switch len(operands) {
	case 1:
		return operands[0], bauds, "", nil
	case 2:
		return operands[0], bauds, operands[1], nil
	}
	return "", nil, "", cli.Usagef("invalid operands: the order is TTY BAUD TERM")
}

func (g *getty) prepare(bauds []uint32) error {
	how := tty.Line{Local: g.local}
	if len(bauds) > 0 {
		how.Baud = bauds[0]
		if set, err := unix.IoctlGetTermios(0, unix.TCGETS2); err == nil && g.keepBaud && set.Ospeed != 0 {
			how.Baud = 0
		}
	}
	if os.Getuid() == 0 {
		unix.Fchown(0, 0, 5) // root:tty, until login gives it away
		unix.Fchmod(0, 0o620)
	}
	return how.Reset(0)
}

func terminalType(set string) string {
	if set != "" {
		return set
	}
	const keyboardMode = 0x4b44 // KDGKBMODE, which only virtual consoles know
	if _, err := unix.IoctlGetInt(0, keyboardMode); err == nil {
		return "linux"
	}
	return "vt220"
}

// ask shows the issue and asks for a name until there is one. An empty answer shows all
// of it again, by when the network may have brought an address.
func (g *getty) ask(line, term string) error {
	facts, files := facts(line), os.DirFS(g.root)
	for {
		fmt.Print("\n", facts.Expand(issue.Read(files)))
		if g.autologin != "" {
			return g.become(term, "-f", g.autologin)
		}
		if g.developer != "" && session.IsDevelopment(files) {
			fmt.Printf("This is a development image: %s is logged in without a password.\n", g.developer)
			return g.become(term, "-f", g.developer)
		}
		if secrets, err := account.ReadSecrets(files); err == nil && !slices.ContainsFunc(secrets, account.Secret.HasPassword) {
			fmt.Println("No account has a password. Log in over SSH with a key; 'passwd' there sets one for this console.")
		}
		fmt.Print(facts.Expand(`\n login: `))
		name, err := tty.ReadLine(os.Stdin)
		if errors.Is(err, io.EOF) || errors.Is(err, unix.EIO) {
			return nil // Ctrl-D, or the line was hung up: systemd starts the next getty
		}
		if err != nil {
			return cli.Cannot("read", line, err)
		}
		if name = strings.TrimSpace(name); name != "" && !strings.HasPrefix(name, "-") {
			return g.become(term, "--", name)
		}
	}
}

// become runs login in place of getty.
func (g *getty) become(term string, args ...string) error {
	program := cmp.Or(g.login, "/proc/self/exe")
	argv := append([]string{"login"}, args...)
	return cli.Cannot("run", "login", unix.Exec(program, argv, []string{"TERM=" + term}))
}
