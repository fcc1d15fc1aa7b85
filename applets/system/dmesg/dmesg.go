// Package dmesg is the applet dmesg.
package dmesg

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/system/dmesg/internal/kmsg"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/proc"
	"github.com/corebox-os/corebox/pkg/base/syslog"
)

// What syslog(2) does.
const (
	clearLog     = 5
	consoleOff   = 6
	consoleOn    = 7
	consoleLevel = 8
)

type options struct {
	follow, onlyNew, wall, human, raw, decode, noTime, kernel bool
	levels, facilities                                        []string

	boot time.Time
	last time.Duration // of the message before
}

// Main prints what the kernel has logged.
func Main(c *cli.Call) error {
	var p options
	var clear, printAndClear, off, on bool
	var level string
	o := c.Options("", "dmesg -T\ndmesg -w -l err,warn")
	o.Flag(&p.follow, 'w', "follow", "wait for new messages")
	o.Flag(&p.onlyNew, 'W', "follow-new", "wait for new messages and print only those")
	o.Flag(&p.wall, 'T', "ctime", "wall-clock timestamps; inaccurate after a suspend")
	o.Flag(&p.human, 'H', "human", "local time at each new minute, otherwise relative timestamps")
	o.Flag(&p.noTime, 't', "notime", "omit timestamps")
	o.Flag(&p.raw, 'r', "raw", "raw format, with numeric priorities")
	o.Flag(&p.decode, 'x', "decode", "decode facility and level")
	o.Flag(&p.kernel, 'k', "kernel", "only kernel messages")
	o.Value(&p.levels, 'l', "level", "LEVEL", "only these levels: "+strings.Join(syslog.Levels(), " "))
	o.Value(&p.facilities, 'f', "facility", "FACILITY", "only these facilities: kern, daemon, ...")
	o.Flag(&clear, 'C', "clear", "clear the ring buffer")
	o.Flag(&printAndClear, 'c', "read-clear", "print the ring buffer, then clear it")
	o.Value(&level, 'n', "console-level", "LEVEL", "set the console log level")
	o.Flag(&off, 'D', "console-off", "disable logging to the console")
	o.Flag(&on, 'E', "console-on", "enable logging to the console")
	if _, err := o.Parse(); err != nil {
		return err
	}
	if err := p.check(); err != nil {
		return err
	}
	switch {
	case clear:
		return control(clearLog, 0)
	case off:
		return control(consoleOff, 0)
	case on:
		return control(consoleOn, 0)
	case level != "":
		number, err := strconv.Atoi(level)
		if name := slices.Index(syslog.Levels(), level); name >= 0 {
			number, err = name+1, nil
		}
		if err != nil {
			return cli.Usagef("unknown level %s", level)
		}
		return control(consoleLevel, number)
	}
	up, err := proc.Root.Uptime()
	if err != nil {
		return err
	}
	p.last = -1
	p.boot = time.Now().Add(-up)
	if err := p.read(c); err != nil {
		return cli.Cannot("read", "the kernel log", err)
	}
	if printAndClear {
		return control(clearLog, 0)
	}
	return nil
}

func control(what, value int) error {
	_, _, errno := unix.Syscall(unix.SYS_SYSLOG, uintptr(what), 0, uintptr(value))
	if errno != 0 {
		return cli.Cannot("change", "the kernel log", errno)
	}
	return nil
}

func (p *options) check() error {
	for _, list := range []struct{ given, known []string }{{p.levels, syslog.Levels()}, {p.facilities, syslog.Facilities()}} {
		for _, name := range list.given {
			if !slices.Contains(list.known, name) {
				return cli.Usagef("unknown name %s: choose from %s", name, strings.Join(list.known, ", "))
			}
		}
	}
	return nil
}

// read prints records until there is no more, or for ever.
func (p *options) read(c *cli.Call) error {
	fd, err := unix.Open("/dev/kmsg", unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	whence := 3 // SEEK_DATA: behind what was cleared
	if p.onlyNew {
		whence = unix.SEEK_END
	}
	if _, err := unix.Seek(fd, 0, whence); err != nil {
		return err
	}
	buffer := make([]byte, 8192) // one record at a time, never larger
	for {
		n, err := unix.Read(fd, buffer)
		switch {
		case errors.Is(err, unix.EAGAIN) && !p.follow && !p.onlyNew:
			return nil
		case errors.Is(err, unix.EAGAIN):
			if err := c.Out.Flush(); err != nil {
				return err
			}
			if _, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, -1); err != nil && !errors.Is(err, unix.EINTR) {
				return err
			}
			continue
		case errors.Is(err, unix.EPIPE), errors.Is(err, unix.EINTR):
			continue // overwritten before it was read: go on with the next
		case err != nil:
			return err
		}
		record, err := kmsg.Parse(string(buffer[:n]))
		if err != nil {
			return err
		}
		if p.wants(record) {
			p.print(c, record)
		}
	}
}

func (p *options) wants(r kmsg.Record) bool {
	level, facility := syslog.Levels()[r.Priority.Level()], "?"
	if all := syslog.Facilities(); r.Priority.Facility() < len(all) {
		facility = all[r.Priority.Facility()]
	}
	return (len(p.levels) == 0 || slices.Contains(p.levels, level)) &&
		(len(p.facilities) == 0 || slices.Contains(p.facilities, facility)) && (!p.kernel || facility == "kern")
}

func (p *options) print(c *cli.Call, r kmsg.Record) {
	prefix := ""
	if p.raw {
		prefix = fmt.Sprintf("<%d>", r.Priority)
	} else if p.decode {
		facility := fmt.Sprint(r.Priority.Facility())
		if all := syslog.Facilities(); r.Priority.Facility() < len(all) {
			facility = all[r.Priority.Facility()]
		}
		prefix = fmt.Sprintf("%-6s:%-6s: ", facility, syslog.Levels()[r.Priority.Level()])
	}
	at := p.boot.Add(r.Since)
	switch {
	case p.noTime:
	case p.human && r.Since/time.Minute == p.last/time.Minute && p.last >= 0:
		prefix += fmt.Sprintf("[%+11.6f] ", (r.Since - p.last).Seconds())
	case p.human:
		prefix += fmt.Sprintf("[%s] ", at.Format("Jan02 15:04"))
	case p.wall:
		prefix += fmt.Sprintf("[%s] ", at.Format(time.ANSIC))
	default:
		prefix += fmt.Sprintf("[%12.6f] ", r.Since.Seconds())
	}
	p.last = r.Since
	for line := range strings.Lines(r.Text + "\n") {
		fmt.Fprint(c.Out, prefix, line)
		prefix = strings.Repeat(" ", len(prefix))
	}
}
