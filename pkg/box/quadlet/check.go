package quadlet

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
)

// check refuses what box cannot do and warns about what has no effect.
func (d *draft) check(k kind) error {
	for _, l := range d.lines {
		switch {
		case l.section == k.section:
			if !slices.ContainsFunc(k.options, func(o option) bool { return o.key == l.key }) && !slices.Contains(k.keys, l.key) {
				return fmt.Errorf("%s: %s= is not supported, or is misspelled", d.position(l), l.key)
			}
		case l.section == "Service" && k.section == "Container" && limitsCgroup(l.key) && !ReachesContainer(l.key):
			d.warn("%s: %s= in [Service] does not apply to the container, which runs outside the service; it gets only limits on memory, CPU and tasks, such as MemoryMax= and CPUQuota=. Use Ulimit= or PodmanArgs=", d.position(l), l.key)
		case l.section == "Unit", l.section == "Service", strings.HasPrefix(l.section, "X-"):
		case l.section == "Quadlet" && l.key == "DefaultDependencies":
		case l.section == "Install" && slices.Contains([]string{"Alias", "WantedBy", "RequiredBy", "UpheldBy", "DefaultInstance"}, l.key):
		default:
			d.warn("%s: %s= in [%s] is ignored", d.position(l), l.key, l.section)
		}
	}
	d.checkAssignments(k)
	if name := d.last(k.section, "ServiceName"); strings.ContainsAny(name, "/ \t") {
		return fmt.Errorf("ServiceName=%s is not the name of a unit", name)
	}
	for _, r := range restrictions() {
		if r.section != k.section && r.section != "Service" {
			continue
		}
		values := d.all(r.section, r.key)
		if !r.repeats {
			values = values[max(0, len(values)-1):]
		}
		for _, value := range values {
			if r.valid(value) {
				continue
			}
			if !r.harmless {
				return fmt.Errorf("%s=%s is not supported: %s", r.key, value, r.hint)
			}
			d.warn("%s=%s is ignored: %s", r.key, value, r.hint)
		}
	}
	return nil
}

// limitsCgroup reports whether a key of [Service] would restrict the container under podman,
// which runs it in the service's cgroup (systemd.resource-control(5), systemd.exec(5)).
func limitsCgroup(key string) bool {
	prefixes := strings.Fields("CPU Memory Tasks IO BlockIO Allowed Startup Device IPAddress SocketBind RestrictNetworkInterfaces ManagedOOM Slice Limit Nice OOMScoreAdjust")
	return !strings.HasSuffix(key, "Accounting") && slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

func (d *draft) position(l line) string {
	if l.path == d.Path {
		return fmt.Sprintf("line %d", l.number)
	}
	return fmt.Sprintf("%s, line %d", l.path, l.number)
}

func (d *draft) warn(format string, args ...any) {
	d.warnings = append(d.warnings, d.Path+": "+fmt.Sprintf(format, args...))
}

// A restriction is a key for which podman takes more values than box.
type restriction struct {
	section, key string
	repeats      bool // every value counts, not only the last
	harmless     bool // another value is a warning, not an error
	valid        func(string) bool
	hint         string
}

func restrictions() []restriction {
	among := func(values ...string) func(string) bool {
		return func(value string) bool { return slices.Contains(values, value) }
	}
	expanded := func(value string) bool { return value == "" || strings.ContainsAny(value, "%$") } // by systemd, later
	size := func(value string) bool { _, err := units.RAMInBytes(value); return err == nil || expanded(value) }
	duration := func(value string) bool { _, err := time.ParseDuration(value); return err == nil || expanded(value) }
	word := func(value string) bool { return !strings.ContainsAny(value, " \t") }
	published := func(value string) bool { return validPublish(value) || expanded(value) }
	const likeSize, likeDuration = "use a size such as 512m", "use a duration such as 30s"
	return []restriction{
		{section: "Container", key: "Memory", valid: size, hint: likeSize},
		{section: "Container", key: "ShmSize", valid: size, hint: likeSize},
		{section: "Container", key: "HealthInterval", valid: duration, hint: likeDuration},
		{section: "Container", key: "HealthTimeout", valid: duration, hint: likeDuration},
		{section: "Container", key: "HealthStartPeriod", valid: duration, hint: likeDuration},
		{section: "Container", key: "HealthStartupInterval", valid: duration, hint: likeDuration},
		{section: "Container", key: "PublishPort", repeats: true, valid: word, hint: "give one port to a line, and a comment a line of its own"},
		{section: "Container", key: "PublishPort", repeats: true, valid: published, hint: "use [[ADDRESS:]PORT:]PORT[/PROTOCOL], with ports up to 65535"},
		{section: "Container", key: "ExposeHostPort", repeats: true, valid: published, hint: "use a port up to 65535, or a range"},
		{section: "Service", key: "Type", valid: among("simple", "exec", "idle", "oneshot", "notify"), hint: "use notify or oneshot"},
		{section: "Container", key: "UserNS", valid: among("host"), hint: "use host, or userns-remap in daemon.json"},
		{section: "Container", key: "LogDriver", valid: among("json-file", "local", "journald", "none"), hint: "use json-file, local, journald or none"},
		{section: "Container", key: "Pull", valid: among("always", "missing", "never", "newer"), hint: "use always, missing, never or newer"},
		{section: "Container", key: "Network", repeats: true, valid: validNetwork, hint: "use a network's name, with the options ip, ip6, mac, alias or interface_name"},
		{section: "Container", key: "Volume", repeats: true, valid: validVolume, hint: "the options are ro, rw, z, Z, nocopy and the propagation modes"},
		{section: "Container", key: "Mount", repeats: true, valid: validMount, hint: "the types are bind, volume, tmpfs and image"},
		{section: "Container", key: "AutoUpdate", harmless: true, valid: among("disabled"), hint: "it only sets a label; Pull=newer updates the image at each start"},
		{section: "Volume", key: "Driver", valid: among("local"), hint: "use local"},
		{section: "Network", key: "Driver", valid: among("bridge", "macvlan"), hint: "use bridge or macvlan"},
		{section: "Network", key: "IPAMDriver", valid: among("default", "host-local"), hint: "use host-local"},
		{section: "Build", key: "Pull", harmless: true, valid: among("always", "missing", "newer"), hint: "a base image that is missing is pulled"},
	}
}

// validPublish takes [[ADDRESS:][PORTS]:]PORTS[/PROTOCOL]. It leaves Docker's long form to box.
func validPublish(value string) bool {
	if strings.Contains(value, "=") {
		return true
	}
	value, protocol, _ := strings.Cut(strings.Trim(value, `"'`), "/")
	if !slices.Contains([]string{"", "tcp", "udp", "sctp"}, strings.ToLower(protocol)) {
		return false
	}
	parts := strings.Split(value, ":")
	last := len(parts) - 1
	if last > 1 {
		address := strings.Trim(strings.Join(parts[:last-1], ":"), "[]")
		if _, err := netip.ParseAddr(address); err != nil && address != "" {
			return false
		}
	}
	return validPorts(parts[last]) && (last == 0 || parts[last-1] == "" || validPorts(parts[last-1]))
}

// validPorts takes a port or a range.
func validPorts(text string) bool {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	low, lowErr := strconv.ParseUint(from, 10, 16)
	high, highErr := strconv.ParseUint(to, 10, 16)
	return lowErr == nil && highErr == nil && low <= high
}

func validNetwork(value string) bool {
	name, options, _ := strings.Cut(value, ":")
	if name == "container" {
		return true
	}
	_, ok := networkOptions(options)
	return ok && !slices.Contains([]string{"pasta", "slirp4netns", "private", "ns"}, name)
}

// networkOptions translates podman's options of a network attachment, such as ip=10.0.0.2,alias=db.
func networkOptions(text string) (translated string, ok bool) {
	if text == "" {
		return "", true
	}
	options := strings.Split(text, ",")
	for i, option := range options {
		switch key, value, _ := strings.Cut(option, "="); key {
		case "ip", "ip6", "alias", "mac-address", "link-local-ip", "driver-opt", "gw-priority":
		case "mac":
			options[i] = "mac-address=" + value
		case "interface_name":
			options[i] = "driver-opt=com.docker.network.endpoint.ifname=" + value
		default:
			return "", false
		}
	}
	return strings.Join(options, ","), true
}

func validVolume(value string) bool {
	parts := strings.SplitN(value, ":", 3)
	if len(parts) < 3 {
		return true
	}
	known := strings.Fields("ro rw z Z nocopy shared slave private rshared rslave rprivate consistent cached delegated")
	return !slices.ContainsFunc(strings.Split(parts[2], ","), func(option string) bool { return !slices.Contains(known, option) })
}

func validMount(value string) bool {
	for field := range strings.SplitSeq(value, ",") {
		if kind, ok := strings.CutPrefix(field, "type="); ok {
			return slices.Contains([]string{"bind", "volume", "tmpfs", "image"}, kind)
		}
	}
	return true
}

// driverOptions translates Options= of a network from podman's names to Docker's.
func (d *draft) driverOptions(k kind) error {
	all, err := d.words(k.section, "Options")
	if err != nil {
		return err
	}
	for option := range strings.SplitSeq(strings.Join(all, ","), ",") {
		key, value, _ := strings.Cut(option, "=")
		switch {
		case option == "", option == "isolate", option == "isolate=true", option == "isolate=strict": // networks always are
			continue
		case key == "mtu":
			option = "com.docker.network.driver.mtu=" + value
		case key == "mode":
			option = "macvlan_mode=" + value
		case key != "parent" && key != "macvlan_mode" && !strings.HasPrefix(key, "com.docker.network."):
			return fmt.Errorf("cannot use Options=%s: use mtu, mode, parent or one of Docker's options", option)
		}
		d.command = append(d.command, "--opt", option)
	}
	return nil
}
