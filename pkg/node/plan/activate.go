package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// Activation returns the commands that make a running system notice changes. While booting,
// they run before sysinit.target, when no ordinary service has started yet.
func Activation(changes []change.Change, booting bool) [][]string {
	a := newActivation(changes)
	if booting {
		// Starting the target again adds the new dependencies to the boot.
		a.start = []string{"default.target"}
	}
	if a.mounts { // sysinit.target waits for these jobs
		a.start = append(a.start, "local-fs.target", "swap.target")
	}
	var commands [][]string
	systemctl := func(units []string, args ...string) {
		units = slices.Sorted(slices.Values(units))
		if len(units) > 0 {
			commands = append(commands, slices.Concat([]string{"systemctl"}, args, []string{"--"}, slices.Compact(units)))
		}
	}
	// Before the reload, while systemd still knows how to stop a unit whose file is gone.
	if !booting {
		systemctl(a.stop, "stop")
	}
	commands = append(commands, a.commands...)
	if a.reload {
		commands = append(commands, []string{"systemctl", "daemon-reload"})
	}
	// Until the reload, any new job could pull a disabled unit in again.
	systemctl(a.stop, "stop")
	systemctl(a.rerun, "--no-block", "restart")
	systemctl(a.reread, "--no-block", "try-reload-or-restart")
	systemctl(a.restart, "--no-block", "try-restart")
	if slices.Contains(a.restart, "updated.service") { // try-restart skips it while it rests, and a trial has to see whether it still starts
		commands = append(commands, []string{"sh", "-c", "! systemctl -q is-active updated.timer || systemctl --no-block start updated.service"})
	}
	systemctl(a.reloaded, "try-reload-or-restart") // it waits, because a failed reload leaves the unit active
	if a.reload {
		systemctl(a.start, "--no-block", "start")
	}
	return commands
}

// Units returns the units that Activation starts or restarts, and those that it stops. A
// template is a pattern for its instances.
func Units(changes []change.Change) (started, stopped []string) {
	a := newActivation(changes)
	started = slices.DeleteFunc(slices.Concat(a.rerun, a.reread, a.restart, a.reloaded, a.start), func(u string) bool { return slices.Contains(a.stop, u) })
	return slices.Compact(slices.Sorted(slices.Values(started))), a.stop
}

func newActivation(changes []change.Change) *activation {
	a := new(activation)
	for _, c := range changes {
		if c.Old.Kind != change.Directory && c.New.Kind != change.Directory && within(c.Path, "/etc", "/run/systemd", path.Clean(runtimeQuadletDir)) {
			a.setting(c)
			a.unit(c)
		}
	}
	a.stop = slices.DeleteFunc(a.stop, func(u string) bool { return slices.Contains(a.enabled, u) })
	a.addReaders(changes)
	return a
}

// quadletService returns the name of the service that a Quadlet file becomes, or "" for
// another file.
func quadletService(file string, e change.Entry) string {
	extension := path.Ext(file)
	if !slices.Contains(quadlet.Extensions, extension) {
		return ""
	}
	name, kind := strings.TrimSuffix(file, extension), extension[1:]
	if kind != "container" {
		name += "-" + kind
	}
	for _, o := range unitOptions(e) {
		if strings.EqualFold(o.Section, kind) && o.Name == "ServiceName" && o.Value != "" {
			name = o.Value
		}
	}
	return name + ".service"
}

type activation struct {
	reload, mounts                       bool
	stop, rerun, restart, start, enabled []string
	reread                               []string // daemons that are told to read their files again
	reloaded                             []string // services of configs that are told so
	commands                             [][]string
}

func (a *activation) run(command ...string) {
	if !slices.ContainsFunc(a.commands, func(c []string) bool { return slices.Equal(c, command) }) {
		a.commands = append(a.commands, command)
	}
}

func (a *activation) setting(c change.Change) {
	// After a restart, networkd would take the routes of the old files for a plugin's, and keep them.
	if within(c.Path, "/etc/systemd/network") {
		a.reread = append(a.reread, "systemd-networkd.service")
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
			a.restart = append(a.restart, s[1])
		}
	}
	switch dir := path.Dir(c.Path); {
	case c.Path == "/etc/hostname" && Hostname(c.New.Data) != "":
		a.run("hostname", Hostname(c.New.Data))
		a.reload = true // units expand %H when they are loaded
	case rules.IsFile(c.Path), c.Path == rules.KubernetesFile:
		a.run("nodectl", "firewall", "load")
	case dir == extensionsDir:
		a.rerun = append(a.rerun, extension.Unit)
	case dir == kargs.Dir:
		a.run("nodectl", "kernel-arguments")
	case c.Path == "/etc/fstab":
		a.reload, a.mounts = true, true
		a.start = append(a.start, "remote-fs.target")
	case c.Path == unitDir+"var-log.mount", c.Path == unitDir+"var-log-journal.mount":
		// journald lets go of its files, which the mount would hide, and waits for the mount.
		a.reload = true
		a.rerun = append(a.rerun, "systemd-journal-flush.service")
	case dir == "/etc/sysctl.d":
		a.rerun = append(a.rerun, "systemd-sysctl.service")
	case dir == "/etc/modules-load.d":
		a.rerun = append(a.rerun, "systemd-modules-load.service")
	case dir == "/etc/tmpfiles.d" && c.New.Kind == change.File:
		a.run("systemd-tmpfiles", "--create", c.Path)
	case dir == "/etc/systemd/network" && path.Ext(c.Path) == ".link":
		a.run("udevadm", "control", "--reload")
		a.run("udevadm", "trigger", "--action=add", "--subsystem-match=net", "--settle")
	case dir == "/etc/udev/rules.d":
		a.run("udevadm", "control", "--reload")
		a.run("udevadm", "trigger", "--action=add", "--settle")
	case strings.HasPrefix(c.Path, "/etc/systemd/system"), within(c.Path, "/run/systemd/system", "/run/systemd/system.control"),
		strings.HasPrefix(c.Path, quadletDir), strings.HasPrefix(c.Path, runtimeQuadletDir):
		a.reload = true
	}
}

// startsAtBoot reports whether a unit is one of the image's daemons.
func startsAtBoot(unit string) bool {
	return slices.Contains([]string{"sshd", "kvd", "boxd", "become", "updated", "systemd-networkd", "systemd-timesyncd"}, strings.TrimSuffix(unit, path.Ext(unit)))
}

func inImage(unit string) bool {
	e, _ := Image{}.Lookup(imageUnitDir + unit)
	return e.Kind != change.Absent
}

func (a *activation) unit(c change.Change) {
	dir, name := path.Split(c.Path)
	gone := c.New.Kind == change.Absent || isMask(c.New)
	parent := path.Base(dir)
	hidImageUnit := dir == unitDir || isMask(c.Old)
	switch {
	case dir == quadletDir && path.Ext(name) == ".container":
		old := quadletService(name, c.Old)
		name = quadletService(name, c.New)
		if strings.Contains(string(c.New.Data), "\nWantedBy") && !strings.Contains(name, "@.") {
			a.start = append(a.start, name)
		}
		if old != name && c.Old.Kind == change.File && unitName().MatchString(old) {
			a.stop = append(a.stop, old)
		}
	case path.Dir(path.Dir(c.Path))+"/" == quadletDir && strings.HasSuffix(parent, ".container.d"):
		name, gone = strings.TrimSuffix(parent, ".container.d")+".service", false
	case !strings.HasPrefix(dir, unitDir):
		return
	case c.New.Kind == change.Absent && inImage(name) && hidImageUnit:
		// An override or a mask is gone, and the image's own unit is back.
		gone = false
		if isMask(c.Old) && startsAtBoot(name) {
			a.start = append(a.start, name)
		}
	case path.Ext(parent) == ".d":
		name, gone = strings.TrimSuffix(parent, ".d"), false
	case dir != unitDir && !gone:
		a.enabled = append(a.enabled, name)
		target, _, _ := strings.Cut(parent, ".target.")
		a.mounts = a.mounts || target == "local-fs" || target == "swap"
		if target == "local-fs" && path.Ext(name) == ".mount" { // so that a trial watches it
			a.start = append(a.start, name)
		}
		if slices.Contains(strings.Fields("default corebox multi-user basic sysinit sockets timers paths remote-fs network-online"), target) && !strings.Contains(name, "@.") {
			a.start = append(a.start, name)
		}
		return
	}
	// Stopping or restarting a target, a slice or a mount would take other units along.
	if !unitName().MatchString(name) || !slices.Contains([]string{".service", ".socket", ".timer", ".path"}, path.Ext(name)) {
		return
	}
	name = strings.Replace(name, "@.", "@*.", 1)
	if gone {
		a.stop = append(a.stop, name)
	} else {
		a.restart = append(a.restart, name)
	}
}
