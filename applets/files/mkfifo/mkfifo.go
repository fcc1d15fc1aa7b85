// Package mkfifo is the applet mkfifo.
package mkfifo

import (
	"errors"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/filemode"
)

// Main creates named pipes.
func Main(c *cli.Call) error {
	mode, exact := uint32(0o666), false
	o := c.Options("NAME...", "mkfifo -m 600 /run/requests")
	o.Func(func(text string) error {
		change, err := filemode.Parse(text)
		mode, exact = change.Apply(0o666, filemode.Umask()), true
		return err
	}, 'm', "mode", "MODE", "permissions, as for chmod (default: a=rw less the umask)")
	names, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(names) == 0:
		return cli.Usagef("missing file; see 'mkfifo --help'")
	case mode&^0o777 != 0:
		return errors.New("cannot set the setuid, setgid or sticky bit of a pipe")
	case exact:
		unix.Umask(0)
	}
	for _, name := range names {
		if err := unix.Mkfifo(name, mode); err != nil {
			c.Warn(cli.Cannot("create", name, err))
		}
	}
	return nil
}
