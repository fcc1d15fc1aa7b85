// Package uname is the applet uname.
package uname

import (
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints what kernel runs on what machine.
func Main(c *cli.Call) error {
	var all bool
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return cli.Cannot("query", "the kernel", err)
	}
	const unknown = "unknown" // Linux does not say; -a leaves it out
	parts := []struct {
		letter rune
		long   string
		help   string
		value  string
		wanted bool
	}{
		{letter: 's', long: "kernel-name", help: "the kernel", value: unix.ByteSliceToString(name.Sysname[:])},
		{letter: 'n', long: "nodename", help: "the hostname", value: unix.ByteSliceToString(name.Nodename[:])},
		{letter: 'r', long: "kernel-release", help: "the kernel release", value: unix.ByteSliceToString(name.Release[:])},
		{letter: 'v', long: "kernel-version", help: "the kernel version", value: unix.ByteSliceToString(name.Version[:])},
		{letter: 'm', long: "machine", help: "the hardware architecture", value: unix.ByteSliceToString(name.Machine[:])},
		{letter: 'p', long: "processor", help: "unknown, on Linux", value: unknown},
		{letter: 'i', long: "hardware-platform", help: "unknown, on Linux", value: unknown},
		{letter: 'o', long: "operating-system", help: "the operating system", value: "GNU/Linux"},
	}
	o := c.Options("", "uname -r\nuname -a")
	o.Flag(&all, 'a', "all", "all of the above")
	for i := range parts {
		o.Flag(&parts[i].wanted, parts[i].letter, parts[i].long, parts[i].help)
	}
	if err := o.ParseNone(); err != nil {
		return err
	}
	var shown []string
	for _, p := range parts {
		if p.wanted && !all || all && p.value != unknown {
			shown = append(shown, p.value)
		}
	}
	if shown == nil {
		shown = []string{parts[0].value}
	}
	fmt.Fprintln(c.Out, strings.Join(shown, " "))
	return nil
}
