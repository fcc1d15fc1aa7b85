package hostname

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/cli"
	nodename "github.com/corebox-os/corebox/pkg/node/hostname"
)

// Hostnamectl prints or sets the name in /etc/hostname and the kernel's, with the command line of
// systemd's tool. A node has no pretty name.
func Hostnamectl(c *cli.Call) error {
	var static, transient, pretty bool
	o := c.Options("[status | hostname [NAME] | set-hostname NAME]", "hostnamectl\nhostnamectl set-hostname node1")
	o.Flag(&static, 0, "static", "only the name in /etc/hostname; setting it also sets the kernel's")
	o.Flag(&transient, 0, "transient", "only the kernel's name, which a reboot resets")
	o.Flag(&pretty, 0, "pretty", "accepted with --static; there is no pretty name")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	verb := "status"
	if len(operands) > 0 {
		verb, operands = operands[0], operands[1:]
	}
	switch {
	case pretty && !static:
		return cli.Usagef("cannot use --pretty: a node has no pretty name")
	case len(operands) == 1 && (verb == "hostname" || verb == "set-hostname"):
		return setNames(operands[0], static || !transient)
	case len(operands) > 0 || verb != "status" && verb != "hostname":
		return cli.Usagef("expected status, hostname [NAME] or set-hostname NAME")
	}
	current, err := os.Hostname()
	if err != nil {
		return cli.Cannot("query", "the kernel", err)
	}
	text, err := os.ReadFile(staticFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return cli.Cannot("read", staticFile, err)
	}
	switch stored := nodename.Parse(string(text)); {
	case static:
		_, err = fmt.Fprintln(c.Out, stored)
	case transient || verb == "hostname":
		_, err = fmt.Fprintln(c.Out, current)
	default:
		_, err = fmt.Fprintf(c.Out, "   Static hostname: %s\nTransient hostname: %s\n", stored, current)
	}
	return err
}

const staticFile = "/etc/hostname"

func setNames(name string, persists bool) error {
	if !nodename.Valid(name) {
		return cli.Usagef("invalid hostname %q: use at most 64 letters, digits, dashes and dots", name)
	}
	if persists {
		if err := atomicfile.Write(staticFile, []byte(name+"\n"), 0o644); err != nil {
			return err
		}
	}
	return set(name)
}
