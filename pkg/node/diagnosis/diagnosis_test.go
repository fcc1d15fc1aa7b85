package diagnosis

import (
	"errors"
	"strings"
	"testing"
)

// booted returns the facts of a node without trouble, with some units replaced.
func booted(changed ...Unit) Facts {
	f := Facts{Units: Units{}, Consoles: []string{"tty0", "ttyS0"}, Addresses: []string{"192.0.2.7"}}
	for _, name := range append(accessUnits(), "systemd-user-sessions.service", "basic.target", "multi-user.target") {
		f.Units[name] = Unit{ID: name, LoadState: "loaded", ActiveState: "active", Tried: true}
	}
	for _, u := range changed {
		f.Units[u.ID] = u
	}
	return f
}

func with(f Facts, change func(*Facts)) Facts {
	change(&f)
	return f
}

func TestDiagnose(t *testing.T) {
	var (
		emergency = Unit{ID: "emergency.target", Job: "7"}
		early     = Unit{ID: "basic.target", Job: "2"}
		queued    = Unit{ID: sshd, LoadState: "loaded", Job: "3"}
		unstarted = Unit{ID: sshd, LoadState: "loaded"}
		disabled  = Unit{ID: sshd, LoadState: "loaded", UnitFileState: "disabled"}
		masked    = Unit{ID: sshd, LoadState: "masked"}
		data      = Unit{ID: "mnt-data.mount", LoadState: "loaded", What: "/dev/sdb", Where: "/mnt/data", RequiredBy: []string{"local-fs.target"}}
	)
	waitingFor := func(units ...string) func(*Facts) { return func(f *Facts) { f.Running = units } }
	for name, test := range map[string]struct {
		facts         Facts
		start, notice string
	}{
		"healthy":          {facts: booted()},
		"sshd is disabled": {facts: booted(disabled)},
		"sshd is masked":   {facts: booted(masked)},
		"sshd was stopped": {facts: booted(Unit{ID: sshd, LoadState: "loaded", Tried: true})},
		"slow boot":        {facts: with(booted(early, queued), waitingFor("systemd-udev-trigger.service", "corebox-provision.service"))},
		"hanging workload": {facts: with(booted(), waitingFor("web.service"))},

		"emergency": {booted(emergency, unstarted, data), "sshd.service getty@tty1.service",
			"emergency mode.\n  /dev/sdb is not mounted at /mnt/data (mnt-data.mount, or a line of /etc/fstab)\nLog in over SSH at 192.0.2.7 and remove"},
		"emergency with sshd disabled": {booted(emergency, disabled), "getty@tty1.service", "Log in here"},
		"emergency with sshd masked":   {booted(emergency, masked), "getty@tty1.service", "Log in here"},
		"emergency on the screen": {with(booted(emergency), func(f *Facts) { f.Consoles = []string{"ttyS1", "tty0"} }),
			"serial-getty@ttyS1.service", "emergency mode"},
		"emergency without consoles": {with(booted(emergency), func(f *Facts) { f.Consoles = nil }), "", "emergency mode"},
		"rescue mode":                {booted(Unit{ID: "rescue.target", ActiveState: "active"}, unstarted), "sshd.service getty@tty1.service", "rescue mode"},
		"absent disk": {with(booted(early, queued), waitingFor("dev-sdb.device", "systemd-udevd.service")),
			"sshd.service getty@tty1.service", "It is waiting for dev-sdb.device."},
		"ordering cycle": {booted(unstarted), "sshd.service", "has left out sshd.service"},
		"sshd fails":     {booted(Unit{ID: sshd, LoadState: "loaded", SubState: "auto-restart", Tried: true}), "", "sudo sshd -t"},
		"no address":     {with(booted(), func(f *Facts) { f.Addresses = nil }), "", "no network address"},
		"STATE":          {with(booted(), func(f *Facts) { f.State = errors.New("it is\x1b[2J full") }), "", "  it is [2J full\n"},
	} {
		d := Diagnose(test.facts)
		if start := strings.Join(d.Start, " "); start != test.start || start != "" && !d.OpenLogins {
			t.Errorf("%s: starts %q, want %q; OpenLogins is %v", name, start, test.start, d.OpenLogins)
		}
		if (d.Headline == "") != (test.notice == "") || !strings.Contains(d.Notice(), test.notice) {
			t.Errorf("%s: the notice lacks %q:\n%s", name, test.notice, d.Notice())
		}
	}
}

func TestMissingMounts(t *testing.T) {
	for properties, missing := range map[string]bool{
		"ActiveState=active\nRequiredBy=local-fs.target":              false,
		"ActiveState=failed\nRequiredBy=local-fs.target":              true,
		"ActiveState=inactive\nRequiredBy=a.service remote-fs.target": true,
		"ActiveState=failed\nRequiredBy=":                             false, // nofail
		"ActiveState=failed\nRequiredBy=db.service":                   true,
		"ActiveState=inactive\nRequiredBy=backup.service":             false,
	} {
		units := parseUnits("Id=a.service\nLoadState=loaded\n"+properties+"\n\nId=a.mount\nLoadState=loaded\n"+properties+"\n", 0)
		if got := units.MissingMounts(); len(got) > 1 || (len(got) == 1) != missing {
			t.Errorf("%q: %q", properties, got)
		}
	}
}

func TestTried(t *testing.T) {
	for when, want := range map[string]bool{"0": false, "99": false, "101": true} {
		units := parseUnits("Id=a\nConditionTimestampMonotonic=0\nInactiveExitTimestampMonotonic="+when, 100)
		if units["a"].Tried != want {
			t.Errorf("started at %s in a boot that began at 100: Tried is %v", when, !want)
		}
	}
}
