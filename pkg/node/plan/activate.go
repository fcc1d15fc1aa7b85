package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// An Activation makes the OS notice changed settings. Package unitset has the steps for changed units.
type Activation struct {
	// Commands come first, and then systemd's reload if NeedsReload.
	Commands    [][]string
	NeedsReload bool
	// Daemons restart if they run.
	Daemons []change.Reader
	// Rerun are services that apply settings and end. Reread are daemons that are told to read their files again.
	Rerun, Reread []string
	// Targets are started again, for what they have newly got.
	Targets []string
	// Deferred says what takes effect only at the next boot, in sentences.
	Deferred []string
}

// Activate returns what some changes take.
func Activate(changes []change.Change) Activation {
	var a Activation
	for _, c := range changes {
		if c.Old.Kind != change.Directory && c.New.Kind != change.Directory {
			a.setting(c)
		}
	}
	for _, units := range []*[]string{&a.Rerun, &a.Reread, &a.Targets} {
		*units = slices.Compact(slices.Sorted(slices.Values(*units)))
	}
	return a
}

func (a Activation) isEmpty() bool {
	return !a.NeedsReload && len(a.Commands)+len(a.Daemons)+len(a.Rerun)+len(a.Reread) == 0
}

func (a *Activation) run(command ...string) {
	if !slices.ContainsFunc(a.Commands, func(c []string) bool { return slices.Equal(c, command) }) {
		a.Commands = append(a.Commands, command)
	}
}

func (a *Activation) setting(c change.Change) {
	// After a restart, networkd would take the routes of the old files for a plugin's, and keep them.
	if within(c.Path, "/etc/systemd/network") {
		a.Reread = append(a.Reread, "systemd-networkd.service")
	}
	for _, s := range [][2]string{
		{"/etc/systemd/networkd.conf", "systemd-networkd.service"},
		{"/etc/systemd/journald.conf", "systemd-journald.service"},
		{"/etc/systemd/timesyncd.conf", "systemd-timesyncd.service"},
		{"/etc/ssh/sshd_config", "sshd.service"},
		{"/etc/corebox/kvd.env", "kvd.service"},
		{"/etc/docker/daemon.json", "boxd.service"},
	} {
		if strings.HasPrefix(c.Path, s[0]) {
			a.Daemons = append(a.Daemons, change.Reader{Unit: s[1], Verb: change.Restart})
		}
	}
	switch dir := path.Dir(c.Path); {
	case c.Path == "/etc/hostname" && Hostname(c.New.Data) != "":
		a.run("hostname", Hostname(c.New.Data))
		a.NeedsReload = true // units expand %H when they are loaded
	case rules.IsFile(c.Path), c.Path == rules.KubernetesFile:
		a.run("nodectl", "firewall", "load")
	case dir == extensionsDir:
		a.Rerun = append(a.Rerun, extension.Unit)
	case dir == kargs.Dir:
		a.run("nodectl", "kernel-arguments")
	case c.Path == "/etc/fstab":
		a.NeedsReload = true
		a.Targets = append(a.Targets, "local-fs.target", "remote-fs.target", "swap.target")
	case c.Path == unitDir+"var-log.mount", c.Path == unitDir+"var-log-journal.mount":
		// journald lets go of its files, which the mount would hide, and waits for the mount.
		a.NeedsReload = true
		a.Rerun = append(a.Rerun, "systemd-journal-flush.service")
	case dir == "/etc/sysctl.d":
		a.Rerun = append(a.Rerun, "systemd-sysctl.service")
	case dir == "/etc/modules-load.d":
		a.Rerun = append(a.Rerun, "systemd-modules-load.service")
	case dir == "/etc/tmpfiles.d" && c.New.Kind == change.File:
		a.run("systemd-tmpfiles", "--create", c.Path)
	case dir == "/etc/systemd/network" && path.Ext(c.Path) == ".link":
		a.run("udevadm", "control", "--reload")
		a.run("udevadm", "trigger", "--action=add", "--subsystem-match=net", "--settle")
	case dir == "/etc/udev/rules.d":
		a.run("udevadm", "control", "--reload")
		a.run("udevadm", "trigger", "--action=add", "--settle")
	case dir == "/etc/systemd/system-generators":
		a.NeedsReload = true
		a.Deferred = append(a.Deferred, "the units that "+c.Path+" generates start and stop only at the next boot")
	case strings.HasPrefix(c.Path, "/etc/systemd/system"), within(c.Path, "/run/systemd/system", "/run/systemd/system.control"),
		strings.HasPrefix(c.Path, quadletDir), strings.HasPrefix(c.Path, runtimeQuadletDir):
		a.NeedsReload = true
	}
}
