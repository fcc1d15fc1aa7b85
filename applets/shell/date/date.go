// Package date is the applet date.
package date

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/date"
	"github.com/corebox-os/corebox/pkg/base/strftime"
)

// Main prints a time, or sets the clock.
func Main(c *cli.Call) error {
	var utc, mail bool
	var text, set, file string
	format := "%a %b %e %H:%M:%S %Z %Y"
	o := c.Options("[+FORMAT]", "date +%Y-%m-%d\ndate -d '2 days ago'\ndate -u -Iseconds\ndate -s '2024-05-01 12:00'")
	o.Func(func(value string) error { text = cmp.Or(strings.TrimSpace(value), "00:00"); return nil }, 'd', "date", "TEXT", "print the time that TEXT names: '2024-05-01 12:00', @86400, 'next friday'")
	o.Value(&file, 'r', "reference", "FILE", "print the modification time of FILE")
	o.Value(&set, 's', "set", "TEXT", "set the clock")
	o.Flag(&utc, 'u', "utc", "in UTC")
	o.Func(iso(&format), 'I', "iso-8601", "[date|hours|minutes|seconds|ns]", "ISO 8601 format with this precision: 2024-05-01T12:00+00:00")
	o.Func(rfc3339(&format), 0, "rfc-3339", "date|seconds|ns", "RFC 3339 format: 2024-05-01 12:00:00+00:00")
	o.Flag(&mail, 'R', "rfc-email", "RFC 5322 format: Wed, 01 May 2024 12:00:00 +0000")
	args, err := o.Parse()
	if err != nil {
		return err
	}
	if mail {
		format = "%a, %d %b %Y %H:%M:%S %z"
	}
	now := time.Now()
	if utc {
		now = now.UTC()
	}
	if len(args) > 1 {
		return fmt.Errorf("extra operand %q: quote a format that has spaces", args[1])
	}
	for _, arg := range args {
		var ok bool
		if format, ok = strings.CutPrefix(arg, "+"); !ok {
			return cli.Usagef("invalid argument %q: a format starts with +, and -s sets the clock", arg)
		}
	}
	switch {
	case set != "":
		if now, err = date.Parse(set, now); err != nil {
			return fmt.Errorf("cannot set the clock: %w", err)
		}
		clock := unix.Timespec{Sec: now.Unix(), Nsec: int64(now.Nanosecond())}
		if err := unix.ClockSettime(unix.CLOCK_REALTIME, &clock); err != nil {
			return cli.Cannot("set", "the clock", err)
		}
	case file != "":
		info, err := os.Stat(file)
		if err != nil {
			return cli.Cannot("open", file, err)
		}
		now = info.ModTime().In(now.Location())
	case text != "":
		if now, err = date.Parse(text, now); err != nil {
			return fmt.Errorf("cannot parse the date: %w", err)
		}
	}
	fmt.Fprintln(c.Out, strftime.Format(format, now))
	return nil
}

func iso(format *string) func(string) error {
	return choose(format, map[string]string{
		"": "%Y-%m-%d", "date": "%Y-%m-%d", "hours": "%Y-%m-%dT%H%:z", "minutes": "%Y-%m-%dT%H:%M%:z",
		"seconds": "%Y-%m-%dT%H:%M:%S%:z", "ns": "%Y-%m-%dT%H:%M:%S,%N%:z",
	})
}

func rfc3339(format *string) func(string) error {
	return choose(format, map[string]string{"date": "%Y-%m-%d", "seconds": "%Y-%m-%d %H:%M:%S%:z", "ns": "%Y-%m-%d %H:%M:%S.%N%:z"})
}

func choose(format *string, formats map[string]string) func(string) error {
	return func(exact string) error {
		chosen, ok := formats[exact]
		for name, f := range formats { // no two begin with the same letter
			if exact != "" && strings.HasPrefix(name, exact) {
				chosen, ok = f, true
			}
		}
		if !ok {
			return fmt.Errorf("expected date, seconds or ns")
		}
		*format = chosen
		return nil
	}
}
