// Package touch is the applet touch.
package touch

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/date"
)

// Main sets the times of files, and makes those that are not there.
func Main(c *cli.Call) error {
	var access, modification, noCreate, links bool
	var text, stamp, reference, which string
	o := c.Options("FILE...", "touch done\ntouch -d '2 hours ago' notes.txt\ntouch -r old new")
	o.Flag(&access, 'a', "", "set only the access time")
	o.Flag(&modification, 'm', "", "set only the modification time")
	o.Value(&which, 0, "time", "WHICH", "set only one: access or modify")
	o.Flag(&noCreate, 'c', "no-create", "do not create files")
	o.Value(&text, 'd', "date", "DATE", "set the time to DATE, as `date -d` takes it")
	o.Value(&stamp, 't', "", "[[CC]YY]MMDDhhmm[.ss]", "set the time to this stamp")
	o.Value(&reference, 'r', "reference", "FILE", "use the times of FILE")
	o.Flag(&links, 'h', "no-dereference", "set the times of symlinks themselves; implies -c")
	files, err := o.ParseSome("file")
	if err != nil {
		return err
	}
	switch which {
	case "":
	case "access", "atime", "use":
		access = true
	case "modify", "mtime":
		modification = true
	default:
		return cli.Usagef("invalid time kind %q: expected access or modify", which)
	}
	times, err := timesOf(text, stamp, reference)
	if err != nil {
		return err
	}
	if access && !modification {
		times[1].Nsec = unix.UTIME_OMIT
	}
	if modification && !access {
		times[0].Nsec = unix.UTIME_OMIT
	}
	flags := 0
	if links {
		flags, noCreate = unix.AT_SYMLINK_NOFOLLOW, true
	}
	for _, name := range files {
		if err := touch(name, times, flags, noCreate); err != nil {
			c.Warn(cli.Cannot("touch", name, err))
		}
	}
	return nil
}

// timesOf returns the times of access and modification that are asked for.
func timesOf(text, stamp, reference string) ([]unix.Timespec, error) {
	now := unix.Timespec{Nsec: unix.UTIME_NOW}
	times := []unix.Timespec{now, now}
	base := []time.Time{time.Now(), time.Now()}
	if reference != "" {
		var stat unix.Stat_t
		if err := unix.Stat(reference, &stat); err != nil {
			return nil, cli.Cannot("find", reference, err)
		}
		times = []unix.Timespec{stat.Atim, stat.Mtim}
		base = []time.Time{time.Unix(stat.Atim.Unix()), time.Unix(stat.Mtim.Unix())}
	}
	switch {
	case text != "" && stamp != "", stamp != "" && reference != "":
		return nil, cli.Usagef("cannot use more than one source for the time")
	case text != "":
		for i := range times {
			at, err := date.Parse(text, base[i])
			if err != nil {
				return nil, cli.Usagef("invalid value for -d: %w", err)
			}
			if times[i], err = unix.TimeToTimespec(at); err != nil {
				return nil, cli.Usagef("invalid value for -d: %w", err)
			}
		}
	case stamp != "":
		at, err := parseStamp(stamp)
		if err != nil {
			return nil, cli.Usagef("invalid value for -t: %w", err)
		}
		times[0], _ = unix.TimeToTimespec(at)
		times[1] = times[0]
	}
	return times, nil
}

func parseStamp(stamp string) (time.Time, error) {
	digits, _, _ := strings.Cut(stamp, ".")
	layout := "200601021504"
	switch len(digits) {
	case 8:
		layout, stamp = "2006"+layout[4:], time.Now().Format("2006")+stamp
	case 10:
		layout = layout[2:]
	}
	if strings.Contains(stamp, ".") {
		layout += ".05"
	}
	at, err := time.ParseInLocation(layout, stamp, time.Local)
	if err != nil || len(layout) != len(stamp) {
		return at, fmt.Errorf("%q is not a time such as 202403051430", stamp)
	}
	return at, nil
}

func touch(name string, times []unix.Timespec, flags int, noCreate bool) error {
	if name == "-" {
		name = "/proc/self/fd/1"
	}
	err := unix.UtimesNanoAt(unix.AT_FDCWD, name, times, flags)
	if !errors.Is(err, unix.ENOENT) {
		return err
	}
	if noCreate {
		return nil
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|unix.O_NONBLOCK|unix.O_NOCTTY, 0o666)
	if err != nil {
		return err
	}
	f.Close()
	return unix.UtimesNanoAt(unix.AT_FDCWD, name, times, flags)
}
