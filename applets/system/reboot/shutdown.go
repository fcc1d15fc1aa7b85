package reboot

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/proc"
)

// timer is the unit that a shutdown waits in until its time has come.
const timer = "corebox-shutdown"

// Shutdown stops the machine now or at a time.
func Shutdown(c *cli.Call) error {
	var restart, halt, cancel, dry bool
	o := c.Options("[now|+MINUTES|HH:MM]", "shutdown now\nshutdown -r +5\nshutdown -c")
	o.Flag(&restart, 'r', "reboot", "reboot")
	o.Flag(&halt, 'H', "halt", "halt without powering off")
	o.Flag(new(bool), 'P', "poweroff", "power off (default)")
	o.Flag(new(bool), 'h', "", "the same as -P")
	o.Flag(&cancel, 'c', "", "cancel a scheduled shutdown")
	o.Flag(&dry, 0, "dry-run", "only print what would be done")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if cancel {
		return ask(c, dry, "systemctl", "stop", timer+".timer")
	}
	verb := "poweroff"
	switch {
	case restart:
		verb = "reboot"
	case halt:
		verb = "halt"
	}
	when := "+1"
	if len(operands) > 0 {
		when = operands[0]
	}
	wait, err := until(when, time.Now())
	if err != nil {
		return err
	}
	if wait == 0 {
		return ask(c, dry, "systemctl", verb)
	}
	if !dry {
		fmt.Fprintf(c.Err, "%s: %s at %s; 'shutdown -c' cancels it\n", c.Name, verb, time.Now().Add(wait).Format(time.TimeOnly))
	}
	return ask(c, dry, "systemd-run", "--quiet", "--collect", "--unit="+timer, "--timer-property=AccuracySec=1s",
		proc.TimerOption(wait), "systemctl", verb)
}

// until reads when: "now", minutes with a plus or without, or the next time that a clock
// shows HH:MM.
func until(when string, now time.Time) (time.Duration, error) {
	if when == "now" {
		return 0, nil
	}
	if minutes, err := strconv.ParseUint(strings.TrimPrefix(when, "+"), 10, 24); err == nil {
		return time.Duration(minutes) * time.Minute, nil
	}
	clock, err := time.Parse("15:04", when)
	if err != nil {
		return 0, cli.Usagef("invalid time %q: expected now, +5 (minutes) or 23:30", when)
	}
	at := time.Date(now.Year(), now.Month(), now.Day(), clock.Hour(), clock.Minute(), 0, 0, now.Location())
	if !at.After(now) {
		at = at.AddDate(0, 0, 1)
	}
	return at.Sub(now), nil
}
