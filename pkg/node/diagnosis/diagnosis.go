// Package diagnosis decides what a node in trouble has to start so that its operator can log
// in, and what its consoles say about the cause and the next step. nodectl calls it in emergency
// and rescue mode, and from a timer. It repairs nothing and never reboots.
package diagnosis

import (
	"fmt"
	"slices"
	"strings"
)

// Facts describe the node at one moment.
type Facts struct {
	Units     Units
	Running   []string // units whose jobs systemd is waiting for; only needed before basic.target
	Consoles  []string // the kernel's, such as tty0; the LAST one is /dev/console
	Addresses []string
	State     error // what is wrong with STATE, with the next step
}

// A Diagnosis is what follows from Facts. The zero Diagnosis is that of a node without trouble.
type Diagnosis struct {
	// Start lists units to start WITHOUT their dependencies, which are what has failed.
	Start []string
	// OpenLogins says that the boot will not get as far as removing /run/nologin.
	OpenLogins bool

	Headline string // stays the same for as long as the trouble does
	Causes   []string
	// FromJournal says that the journal's last errors add to Causes.
	FromJournal bool
	Next        string
}

const (
	sshd      = "sshd.service"
	rescueWay = "reboot, hold space (BIOS: Esc) for the boot menu, and choose the rescue entry"
)

// accessUnits are what a login over SSH, sudo and systemctl need.
func accessUnits() []string {
	return []string{"systemd-networkd.service", sshd, "become.socket", "dbus.socket"}
}

// Diagnose finds the most pressing trouble.
func Diagnose(f Facts) Diagnosis {
	switch blockers := f.blockers(); {
	case f.Units["emergency.target"].reached():
		return f.halted("This node is in emergency mode.", f.Units.MissingMounts(), "remove the cause, and run 'sudo systemctl default'")
	case f.Units["rescue.target"].reached():
		d := f.halted("This node is in rescue mode.", nil, "run 'sudo systemctl default' to finish the boot")
		d.FromJournal = false // somebody asked for it
		return d
	case len(blockers) > 0:
		waiting := "It is waiting for " + strings.Join(blockers, ", ") + "."
		return f.halted("The boot of this node is held up.", []string{waiting}, "see 'sudo systemctl list-jobs'")
	}
	if dropped := f.dropped(); len(dropped) > 0 {
		d := f.halted("The boot has left out "+strings.Join(dropped, ", ")+".", nil, "look for an ordering cycle in 'sudo journalctl -b -p err'")
		d.Start = dropped
		return d
	}
	booted := f.Units["multi-user.target"].active()
	sshdFails := f.Units[sshd].ActiveState == "failed" || f.Units[sshd].SubState == "auto-restart"
	switch {
	case f.State != nil:
		return Diagnosis{Headline: "This node has trouble with its disk.", Causes: []string{f.State.Error()}, Next: f.login("see 'sudo nodectl health'")}
	case sshdFails:
		return Diagnosis{Headline: "The SSH server does not start.", Next: "Log in here and run 'sudo sshd -t'; or " + rescueWay + "."}
	case booted && len(f.Addresses) == 0:
		return Diagnosis{Headline: "This node has no network address.", Next: "Check the cable, DHCP and /etc/systemd/network. If you cannot log in here, " + rescueWay + "."}
	}
	return Diagnosis{}
}

// halted is the diagnosis of a boot that does not start the access units by itself.
func (f Facts) halted(headline string, causes []string, next string) Diagnosis {
	d := Diagnosis{OpenLogins: true, Headline: headline, Causes: causes, FromJournal: true, Next: f.login(next)}
	for _, name := range accessUnits() {
		if u := f.Units[name]; u.permitted() && !u.active() {
			d.Start = append(d.Start, name)
		}
	}
	// /dev/console belongs to the emergency shell.
	for _, console := range f.Consoles[:max(0, len(f.Consoles)-1)] {
		d.Start = append(d.Start, getty(console))
	}
	return d
}

func getty(console string) string {
	switch {
	case console == "tty0":
		return "getty@tty1.service"
	case strings.Trim(console, "0123456789") == "tty":
		return "getty@" + console + ".service"
	}
	return "serial-getty@" + console + ".service"
}

// blockers lists what holds up the early boot. The image's own services are slow at worst.
func (f Facts) blockers() []string {
	if f.Units["basic.target"].active() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Running), func(name string) bool {
		ours := strings.HasPrefix(name, "systemd-") || strings.HasPrefix(name, "corebox-") || strings.HasPrefix(name, "modprobe@")
		return ours && strings.HasSuffix(name, ".service")
	})
}

// dropped lists what logins need and this boot will never start: systemd breaks an ordering
// cycle by deleting a job. A unit that the operator has stopped has run before.
func (f Facts) dropped() []string {
	return slices.DeleteFunc(append(accessUnits(), "systemd-user-sessions.service"), func(name string) bool {
		u := f.Units[name]
		return !u.permitted() || u.Job != "" || u.Tried
	})
}

// login says how to get in, followed by the next step.
func (f Facts) login(next string) string {
	if !f.Units[sshd].permitted() {
		return fmt.Sprintf("Log in here and %s; or %s.", next, rescueWay)
	}
	where := ""
	if len(f.Addresses) > 0 {
		where = " at " + f.Addresses[0]
	}
	return fmt.Sprintf("Log in over SSH%s and %s.\nIf you cannot, %s.", where, next, rescueWay)
}

// Notice returns the text for the consoles, short enough for a screen of 25 lines. It has no
// control characters but newlines.
func (d Diagnosis) Notice() string {
	const mostCauses = 6
	text := d.Headline + "\n"
	for _, cause := range d.Causes[:min(len(d.Causes), mostCauses)] {
		text += fmt.Sprintf("  %.230s\n", strings.Map(printable, cause))
	}
	return text + d.Next + "\n"
}

func printable(r rune) rune {
	if r < ' ' || 0x7f <= r && r < 0xa0 {
		return ' '
	}
	return r
}
