package quadlet

import (
	"slices"
	"strings"
)

// check refuses what box cannot do and warns about what has no effect.
func (d *draft) check(k kind) {
	for _, doubt := range d.doubts {
		d.warn(doubt.line, "%s", doubt.text)
	}
	for _, l := range d.lines {
		switch {
		case l.section == k.section:
			if !k.has(l.key) {
				d.fail(l, "%s= is not supported, or is misspelled", l.key)
			}
		case l.section == "Service" && k.section == "Container":
			d.checkServiceOfContainer(l)
		case l.section == "Unit", l.section == "Service", strings.HasPrefix(l.section, "X-"):
		case l.section == "Quadlet" && l.key == "DefaultDependencies":
		case l.section == "Install" && slices.Contains([]string{"Alias", "WantedBy", "RequiredBy", "UpheldBy", "DefaultInstance"}, l.key):
		default:
			d.warn(l, "%s= in [%s] is ignored", l.key, l.section)
		}
	}
	for _, l := range []line{d.last(k.section, "ServiceName"), d.last("Install", "DefaultInstance")} {
		if strings.ContainsAny(l.value, "/ \t") {
			d.fail(l, "%s=%s is not the name of a unit", l.key, l.value)
		}
	}
	if l := d.last("Install", "DefaultInstance"); l.number != 0 && l.value == "" {
		d.warn(l, "an empty DefaultInstance= enables nothing here, and the template itself in podman; remove it")
	}
	for _, r := range restrictions() {
		if slices.Contains(strings.Fields(r.sections), k.section) {
			d.restrict(r)
		}
	}
}

// checkServiceOfContainer names the settings that expect the container within the service.
func (d *draft) checkServiceOfContainer(l line) {
	counts := l.number == d.last(l.section, l.key).number && l.path == d.last(l.section, l.key).path
	switch {
	case limitsCgroup(l.key) && !ReachesContainer(l.key):
		d.warn(l, "%s= in [Service] does not apply to the container, which runs outside the service; it gets only limits on memory, CPU and tasks, such as MemoryMax= and CPUQuota=. Use Ulimit= or PodmanArgs=", l.key)
	case l.key == "Sockets":
		d.warn(l, "the container gets no sockets from systemd; use PublishPort=")
	case isCommand(l.key) && strings.Contains(l.value, "MAINPID"):
		d.warn(l, "a signal to MAINPID does not reach the container; use ReloadSignal= or StopSignal=")
	case l.key == "ExecStart" && !d.isOneshot() && slices.Contains(d.all(l.section, l.key), l):
		d.fail(l, "ExecStart= needs Type=oneshot; the container's command is Exec= in [Container]")
	case !counts:
	case l.key == "KillMode" && !among("mixed", "control-group")(l.value):
		d.warn(l, "podman would refuse KillMode=%s; remove it", l.value)
	case l.key == "Type" && among("", "simple", "exec", "idle")(l.value):
		d.warn(l, "podman would refuse Type=%s; remove it", l.value)
	case l.key == "Type" && !among("notify", "oneshot")(l.value):
		d.fail(l, "Type=%s is not supported: use notify or oneshot", l.value)
	}
}

// limitsCgroup reports whether a key of [Service] would restrict the container under podman,
// which runs it in the service's cgroup (systemd.resource-control(5), systemd.exec(5)).
func limitsCgroup(key string) bool {
	prefixes := strings.Fields("CPU Memory Tasks IO BlockIO Allowed Startup Device IPAddress SocketBind RestrictNetworkInterfaces ManagedOOM Slice Limit Nice OOMScoreAdjust")
	return !strings.HasSuffix(key, "Accounting") && slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}
