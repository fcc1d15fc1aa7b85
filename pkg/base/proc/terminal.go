package proc

import (
	"fmt"
	"strings"

	"golang.org/x/sys/unix"
)

// Terminals names terminals by their device numbers.
type Terminals struct{ drivers []driver }

type driver struct {
	name        string
	major       uint32
	first, last int64
}

// Terminals reads the kernel's terminal drivers. Without them Name knows no names.
func (d Dir) Terminals() Terminals {
	text, _ := d.read("tty", "drivers")
	var t Terminals
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 4 {
			continue
		}
		first, last, ranged := strings.Cut(f[3], "-")
		if !ranged {
			last = first
		}
		t.drivers = append(t.drivers, driver{strings.TrimPrefix(f[1], "/dev/"), uint32(number(f[2])), number(first), number(last)})
	}
	return t
}

// Name returns a terminal's path below /dev: pts/0, tty1, ttyS0. "?" stands for none.
func (t Terminals) Name(device uint64) string {
	if device == 0 {
		return "?"
	}
	major, minor := unix.Major(device), int64(unix.Minor(device))
	for _, d := range t.drivers {
		switch {
		case d.major != major || minor < d.first || minor > d.last:
		case d.major == 5: // console, and the two that stand for another terminal
			return d.name
		case d.name == "vc/0":
			return "tty0"
		case d.name == "pts":
			return fmt.Sprintf("pts/%d", minor)
		case d.name == "tty":
			return fmt.Sprintf("tty%d", minor)
		default:
			return fmt.Sprintf("%s%d", d.name, minor-d.first)
		}
	}
	return "?"
}
