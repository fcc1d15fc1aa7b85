// Package timedatectl is the applet timedatectl, with the command line of systemd's tool and no daemon.
package timedatectl

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

const (
	zones     = "/usr/share/zoneinfo"
	localtime = "/etc/localtime"
	timesyncd = "systemd-timesyncd.service"
)

// Main prints or sets the time zone, and whether the clock is synchronized.
func Main(c *cli.Call) error {
	var wanted []string
	var onlyValues bool
	o := c.Options("[status | show | list-timezones | set-timezone ZONE | set-ntp BOOL]", "timedatectl\ntimedatectl set-timezone Europe/Berlin")
	o.ShortHelp()
	o.Value(&wanted, 'p', "property", "NAME", "with show: only this property")
	o.Flag(&onlyValues, 0, "value", "with show: omit the names")
	o.Flag(new(bool), 0, "no-pager", "use no pager (always the case)")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	verb := append(operands, "status")[0]
	switch count := max(len(operands)-1, 0); {
	case verb == "status" && count == 0:
		return status(c)
	case verb == "show" && count == 0:
		return show(c, wanted, onlyValues)
	case verb == "list-timezones" && count == 0:
		return listZones(c)
	case verb == "set-timezone" && count == 1:
		return setZone(operands[1])
	case verb == "set-ntp" && count == 1:
		return setNTP(operands[1])
	}
	return cli.Usagef("expected status, show, list-timezones, set-timezone ZONE or set-ntp BOOL; 'date -s' sets the clock")
}

func yesNo(is bool) string { return map[bool]string{true: "yes", false: "no"}[is] }

func zone() string {
	target, _ := os.Readlink(localtime) // without it the zone is UTC
	_, name, _ := strings.Cut(target, "zoneinfo/")
	return cmp.Or(name, "UTC")
}

// isSynchronized reads the kernel's estimate of the clock's error, as systemd does.
func isSynchronized() bool {
	var clock unix.Timex
	_, err := unix.Adjtimex(&clock)
	return err == nil && clock.Maxerror < (16*time.Second).Microseconds()
}

func usesNTP() bool { return exec.Command("systemctl", "--quiet", "is-active", timesyncd).Run() == nil }

func status(c *cli.Call) error {
	const layout = "Mon 2006-01-02 15:04:05 MST"
	now := time.Now()
	if place, err := time.LoadLocation(zone()); err == nil { // whatever TZ says
		now = now.In(place)
	}
	_, err := fmt.Fprintf(c.Out, `               Local time: %s
           Universal time: %s
                Time zone: %s (%s)
System clock synchronized: %s
              NTP service: %s
`, now.Format(layout), now.UTC().Format(layout), zone(), now.Format("MST, -0700"), yesNo(isSynchronized()),
		map[bool]string{true: "active", false: "inactive"}[usesNTP()])
	return err
}

func show(c *cli.Call, wanted []string, onlyValues bool) (err error) {
	for _, property := range [][2]string{
		{"Timezone", zone()}, {"LocalRTC", "no"}, {"CanNTP", "yes"}, {"NTP", yesNo(usesNTP())}, {"NTPSynchronized", yesNo(isSynchronized())},
	} {
		name, value := property[0], property[1]
		if !onlyValues {
			value = name + "=" + value
		}
		if wanted == nil || slices.Contains(wanted, name) {
			_, err = fmt.Fprintln(c.Out, value)
		}
	}
	return err
}

func isZone(name string) bool {
	text, _ := os.ReadFile(filepath.Join(zones, name)) // a directory or a missing file is none
	return filepath.IsLocal(name) && strings.HasPrefix(string(text), "TZif")
}

func listZones(c *cli.Call) error {
	return fs.WalkDir(os.DirFS(zones), ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil && name[0] >= 'A' && name[0] <= 'Z' && isZone(name) {
			_, err = fmt.Fprintln(c.Out, name)
		}
		return err
	})
}

func setZone(name string) error {
	if !isZone(name) {
		return fmt.Errorf("unknown time zone %q; 'timedatectl list-timezones' lists them", name)
	}
	beside := fmt.Sprintf("%s.%d", localtime, os.Getpid())
	if err := os.Symlink(".."+filepath.Join(zones, name), beside); err != nil {
		return cli.Cannot("write", localtime, err)
	}
	if err := os.Rename(beside, localtime); err != nil {
		return errors.Join(cli.Cannot("write", localtime, err), os.Remove(beside))
	}
	return atomicfile.SyncDir(filepath.Dir(localtime))
}

// setNTP masks the service, because the read-only root enables it.
func setNTP(word string) error {
	if slices.Contains([]string{"0", "no", "false", "off"}, word) {
		return cli.Replace([]string{"systemctl", "--quiet", "mask", "--now", timesyncd})
	}
	if !slices.Contains([]string{"1", "yes", "true", "on"}, word) {
		return cli.Usagef("invalid value %q: expected true or false", word)
	}
	if out, err := exec.Command("systemctl", "--quiet", "unmask", timesyncd).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot unmask %s: %w: %s", timesyncd, err, out)
	}
	return cli.Replace([]string{"systemctl", "start", timesyncd})
}
