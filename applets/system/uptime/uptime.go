// Package uptime is the applet uptime.
package uptime

import (
	"fmt"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/proc"
)

// Main tells how long the machine has been up and how busy it is.
func Main(c *cli.Call) error {
	var pretty, since bool
	o := c.Options("", "uptime\nuptime -s")
	o.Flag(&pretty, 'p', "pretty", "print only the uptime, in words")
	o.Flag(&since, 's', "since", "print only the boot time")
	if _, err := o.Parse(); err != nil {
		return err
	}
	now := time.Now()
	up, err := proc.Root.Uptime()
	if err != nil {
		return err
	}
	switch {
	case since:
		fmt.Fprintln(c.Out, now.Add(-up).Format(time.DateTime))
	case pretty:
		fmt.Fprintln(c.Out, "up", words(up))
	default:
		load, err := proc.Root.Load()
		if err != nil {
			return err
		}
		fmt.Fprintln(c.Out, proc.UptimeLine(now, up, load))
	}
	return nil
}

func words(up time.Duration) string {
	minutes := int(up / time.Minute)
	var parts []string
	for _, unit := range []struct {
		minutes int
		name    string
	}{{365 * 24 * 60, "year"}, {7 * 24 * 60, "week"}, {24 * 60, "day"}, {60, "hour"}, {1, "minute"}} {
		if n := minutes / unit.minutes; n > 0 {
			parts = append(parts, proc.Count(n, unit.name))
			minutes %= unit.minutes
		}
	}
	if len(parts) == 0 {
		return "0 minutes"
	}
	return strings.Join(parts, ", ")
}
