// Package stty is the applet stty.
package stty

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints or changes the settings of the terminal that standard input is.
func Main(c *cli.Call) error {
	device := ""
	o := c.Options("[SETTING...]", "stty -a\nstty -echo; read secret; stty echo\nsaved=$(stty -g); stty raw; ...; stty \"$saved\"\nstty rows 50 cols 200")
	o.Value(&device, 'F', "file", "DEVICE", "use this terminal device")
	var all, save bool
	o.Flag(&all, 'a', "all", "print every setting")
	o.Flag(&save, 'g', "save", "print all settings in a form that stty can restore")
	// Settings may begin with a dash too: the options end where they begin.
	options, settings := split(c.Args)
	c.Args = options
	if _, err := o.Parse(); err != nil {
		return err
	}
	file := os.Stdin
	if device != "" {
		var err error
		if file, err = os.OpenFile(device, os.O_RDWR|unix.O_NONBLOCK|unix.O_NOCTTY, 0); err != nil {
			return cli.Cannot("open", device, err)
		}
		defer file.Close()
	} else {
		device = "standard input"
	}
	fd := int(file.Fd())
	t := terminal{fd: fd}
	var err error
	if t.Termios, err = unix.IoctlGetTermios(fd, unix.TCGETS2); err != nil {
		return cli.Cannot("read the settings of", device, err)
	}
	switch {
	case all:
		t.printAll(c.Out)
	case save:
		fmt.Fprintln(c.Out, t.saved())
	case len(settings) == 0:
		t.printChanged(c.Out)
	default:
		return t.change(c, settings)
	}
	return nil
}

func split(args []string) (options, settings []string) {
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "-F" || arg == "--file":
			end := min(i+2, len(args))
			options = append(options, args[i:end]...)
			i = end - 1
		case arg == "-a", arg == "-g", strings.HasPrefix(arg, "-F"), strings.HasPrefix(arg, "--"):
			options = append(options, arg)
		default:
			settings = append(settings, arg)
		}
	}
	return options, settings
}

type terminal struct {
	*unix.Termios
	fd int
}

func (t terminal) size() unix.Winsize {
	size, err := unix.IoctlGetWinsize(t.fd, unix.TIOCGWINSZ)
	if err != nil {
		return unix.Winsize{}
	}
	return *size
}

// change applies all settings at once, or none when one of them is wrong.
func (t terminal) change(c *cli.Call, settings []string) error {
	size := t.size()
	modes, resize := false, false
	for i := 0; i < len(settings); i++ {
		name := settings[i]
		switch name {
		case "size":
			fmt.Fprintln(c.Out, size.Row, size.Col)
			continue
		case "speed":
			fmt.Fprintln(c.Out, t.Ospeed)
			continue
		}
		if takesArgument(name) {
			if i++; i == len(settings) {
				return cli.ExitWith(cli.ExitFailure, fmt.Errorf("cannot set %s without a value", name))
			}
			value := settings[i]
			if name == "rows" || name == "cols" || name == "columns" {
				n, err := strconv.ParseUint(value, 10, 16)
				if err != nil {
					return cli.ExitWith(cli.ExitFailure, fmt.Errorf("cannot set %s to %q: expected a number", name, value))
				}
				if resize = true; name == "rows" {
					size.Row = uint16(n)
				} else {
					size.Col = uint16(n)
				}
				continue
			}
			if err := t.setValue(name, value); err != nil {
				return cli.ExitWith(cli.ExitFailure, err)
			}
		} else if err := t.setMode(name); err != nil {
			return cli.ExitWith(cli.ExitFailure, err)
		}
		modes = true
	}
	if modes {
		if err := unix.IoctlSetTermios(t.fd, unix.TCSETSW2, t.Termios); err != nil {
			return cli.Cannot("change", "the terminal", err)
		}
	}
	if resize {
		if err := unix.IoctlSetWinsize(t.fd, unix.TIOCSWINSZ, &size); err != nil {
			return cli.Cannot("resize", "the terminal", err)
		}
	}
	return nil
}
