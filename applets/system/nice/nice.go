// Package nice is the applets nice and renice.
package nice

import (
	"errors"
	"fmt"
	"strconv"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/owner"
)

// exitOwn is for what nice itself cannot do: the codes below 125 are the program's.
const exitOwn = 125

// Main runs a program that others go before, or prints how nice this shell is.
func Main(c *cli.Call) error {
	adjustment := 10
	o := c.Options("[PROGRAM [ARGUMENT...]]", "nice -n 19 tar -cf backup.tar /var")
	o.StopAtOperand()
	o.Value(&adjustment, 'n', "adjustment", "N", "niceness adjustment, up to 19; negative values need root")
	o.Number(func(digits string) error { // nice -5 is the old way
		var err error
		adjustment, err = strconv.Atoi(digits)
		return err
	}, "the same as -n NUMBER")
	command, err := o.Parse()
	if err != nil {
		return err
	}
	now, err := niceness(syscall.PRIO_PROCESS, 0)
	if err != nil {
		return cli.ExitWith(exitOwn, cli.Cannot("get", "the niceness", err))
	}
	if len(command) == 0 {
		fmt.Fprintln(c.Out, now)
		return nil
	}
	err = syscall.Setpriority(syscall.PRIO_PROCESS, 0, now+adjustment)
	if errors.Is(err, syscall.EACCES) || errors.Is(err, syscall.EPERM) {
		c.Warn(fmt.Errorf("cannot raise the priority without root; %s runs at the current one", command[0]))
	} else if err != nil {
		return cli.ExitWith(exitOwn, cli.Cannot("set", "the niceness", err))
	}
	return cli.Replace(command)
}

// niceness is from -20 to 19; the system call counts from 40 down, to keep clear of
// errors.
func niceness(which, who int) (int, error) {
	raw, err := syscall.Getpriority(which, who)
	return 20 - raw, err
}

// Renice changes the niceness of what runs already.
func Renice(c *cli.Call) error {
	var group, users bool
	var priority string
	o := c.Options("ID...", "renice -n 10 -p 1234\nrenice 5 -u core")
	o.Value(&priority, 'n', "priority", "N", "the new niceness, -20 to 19")
	o.Flag(new(bool), 'p', "pid", "each ID is a process (default)")
	o.Flag(&group, 'g', "pgrp", "each ID is a process group")
	o.Flag(&users, 'u', "user", "each ID is a user")
	ids, err := o.Parse()
	if err != nil {
		return err
	}
	if priority == "" && len(ids) > 0 {
		priority, ids = ids[0], ids[1:]
	}
	wanted, err := strconv.Atoi(priority)
	if err != nil || len(ids) == 0 {
		return cli.Usagef("missing niceness or PID; see 'renice --help'")
	}
	which := syscall.PRIO_PROCESS
	switch {
	case group:
		which = syscall.PRIO_PGRP
	case users:
		which = syscall.PRIO_USER
	}
	for _, text := range ids {
		id, err := strconv.Atoi(text)
		if users {
			var uid uint32
			uid, err = owner.UserID(text)
			id = int(uid)
		}
		if err != nil {
			c.Warn(fmt.Errorf("cannot find %q", text))
			continue
		}
		before, err := niceness(which, id)
		if err == nil {
			err = syscall.Setpriority(which, id, wanted)
		}
		if err != nil {
			c.Warn(cli.Cannot("change the niceness of", text, err))
			continue
		}
		fmt.Fprintf(c.Out, "%s: old priority %d, new priority %d\n", text, before, wanted)
	}
	return nil
}
