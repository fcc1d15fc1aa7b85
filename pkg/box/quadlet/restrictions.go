package quadlet

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
)

// A restriction is about keys for which podman takes more values than box.
type restriction struct {
	sections, keys string // separated by spaces
	read           func(d *draft, key string) []line
	valid          func(value string) bool
	otherwise      consequence
	hint           string
}

// A consequence says what becomes of a value that is not valid. All but refused are warnings.
type consequence string

const (
	refused consequence = "is not supported"
	ignored consequence = "is ignored"
	fails   consequence = "will not work"
	differs consequence = "differs from podman's"
)

func (d *draft) restrict(r restriction) {
	report := d.warn
	if r.otherwise == refused {
		report = d.fail
	}
	for key := range strings.FieldsSeq(r.keys) {
		for _, l := range r.read(d, key) {
			if !r.valid(l.value) {
				report(l, "%s=%s %s: %s", key, l.value, r.otherwise, r.hint)
			}
		}
	}
}

func restrictions() []restriction {
	one, each, list, pairs := (*draft).one, (*draft).each, (*draft).list, (*draft).pairs
	oneOrEmpty, never := (*draft).oneOrEmpty, among()
	isTrue := func(value string) bool { return among("1", "yes", "true", "on")(strings.ToLower(value)) }
	size := func(value string) bool { _, err := units.RAMInBytes(value); return err == nil || isExpanded(value) }
	duration := func(value string) bool { _, err := time.ParseDuration(value); return err == nil || isExpanded(value) }
	number := func(value string) bool { _, err := strconv.Atoi(value); return err == nil || isExpanded(value) }
	word := func(value string) bool { return !strings.ContainsAny(value, " \t") }
	published := func(value string) bool { return validPublish(value) || isExpanded(value) }
	isConstant := func(value string) bool { return !isExpanded(value) }
	notPattern := func(value string) bool { return strings.Contains(value, "=") || !strings.HasSuffix(value, "*") }
	const isDefault = "an empty value stands for the default here, and does not work there"
	return []restriction{
		{"Container", "Memory ShmSize", one, size, refused, "use a size such as 512m"},
		{"Container", "HealthInterval HealthTimeout HealthStartPeriod HealthStartupInterval", one, duration, refused, "use a duration such as 30s"},
		{"Container", "StopTimeout HealthRetries PidsLimit", one, number, fails, "use a number without a unit"},
		{"Container", "HealthStartupInterval", one, never, differs, "it is the interval of HealthCmd= during HealthStartPeriod="},
		{"Container", "HealthOnFailure", one, among("none", "kill", "stop"), refused, "use kill, with Restart=always in [Service]"},
		{"Container", "PublishPort", each, word, refused, "give one port to a line, and a comment a line of its own"},
		{"Container", "PublishPort", each, published, refused, "use [[ADDRESS:]PORT:]PORT[/PROTOCOL], with ports up to 65535"},
		{"Container", "ExposeHostPort", each, published, refused, "use a port up to 65535, or a range"},
		{"Container", "ExposeHostPort", each, isConstant, differs, "it refuses a variable or a specifier here"},
		{"Container Volume Network Image Build", "ServiceName", oneOrEmpty, except(""), differs, isDefault},
		{"Container", "LogDriver SeccompProfile", oneOrEmpty, except(""), differs, isDefault},
		{"Volume", "Driver", oneOrEmpty, except(""), differs, isDefault},
		{"Container", "UserNS", one, among("host"), refused, "use host, or userns-remap in daemon.json"},
		{"Container", "LogDriver", one, among("json-file", "local", "journald", "none"), refused, "use json-file, local, journald or none"},
		{"Container", "LogOpt", list, without("path="), fails, "boxd chooses the file of a log"},
		{"Container", "Pull", one, among("always", "missing", "never", "newer"), refused, "use always, missing, never or newer"},
		{"Container", "Volume", each, validVolume, refused, "the options are ro, rw, z, Z, nocopy and the propagation modes"},
		{"Container", "ImageVolume", one, among("bind", "anonymous"), refused, "use Tmpfs= or Volume= for the paths of the image's volumes"},
		{"Container", "AddDevice", list, without("-"), refused, "a device cannot be optional; remove the dash"},
		{"Container", "DNS", each, except("none"), fails, "mount a file at /etc/resolv.conf"},
		{"Container", "GroupAdd", each, except("keep-groups"), fails, "name the groups"},
		{"Container", "Ulimit", each, except("host"), fails, "name each limit, as in nofile=1024:4096"},
		{"Container", "Environment", pairs, notPattern, ignored, "name each variable"},
		{"Container", "EnvironmentHost HttpProxy", one, isFalse, refused, "name each variable in Environment="},
		{"Container", "AutoUpdate", one, among("disabled"), ignored, "it only sets a label; Pull=newer updates the image at each start"},
		{"Container", "Label", pairs, without("io.containers.autoupdate=registry", "io.containers.autoupdate=local", "io.containers.autoupdate=image"),
			ignored, "nothing reads that label; Pull=newer updates the image at each start"},
		{"Container", "CgroupsMode", one, never, ignored, "boxd gives each container a cgroup outside its service"},
		{"Container", "SecurityLabelDisable", one, func(value string) bool { return isTrue(value) || isFalse(value) }, ignored, "use true or false"},
		{"Container", "SecurityLabelFileType SecurityLabelLevel SecurityLabelNested SecurityLabelType", one, never, ignored, "there is no SELinux"},
		{"Container Image", "Image", one, without("docker-archive:", "docker-daemon:", "oci-archive:", "containers-storage:", "oci:/", "dir:/"),
			fails, "use a registry, or 'box load' in ExecStartPre="},
		{"Container Image Build", "Retry RetryDelay", one, never, ignored, "use Restart=on-failure in [Service]"},
		{"Image Build", "TLSVerify", oneOrEmpty, isTrue, refused, "use insecure-registries in daemon.json"},
		{"Image", "Policy", one, among("always", "newer"), refused, "an .image file always pulls; use Pull= in the .container file"},
		{"Volume", "Driver", one, among("local"), refused, "use local"},
		{"Volume", "Copy", oneOrEmpty, isTrue, refused, "add the option nocopy to Volume= of the container"},
		{"Network", "Driver", one, among("bridge", "macvlan"), refused, "use bridge or macvlan"},
		{"Network", "IPAMDriver", one, among("default", "host-local"), refused, "use host-local"},
		{"Network", "DisableDNS", one, isFalse, refused, "the containers of a network can always look each other up"},
		{"Build", "Pull", one, among("always", "missing", "newer"), ignored, "a base image that is missing is pulled"},
		{"Build", "PodmanArgs", (*draft).arguments, without("--pull"), differs, "box's --pull takes no policy; use Pull="},
		{"Build", "Network", each, among("default", "host", "none"), fails, "use host or none"},
	}
}

func among(values ...string) func(string) bool {
	return func(value string) bool { return slices.Contains(values, value) }
}

func except(other string) func(string) bool {
	return func(value string) bool { return value != other }
}

// without returns a test for values that have none of some prefixes.
func without(prefixes ...string) func(string) bool {
	return func(value string) bool {
		return !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(value, prefix) })
	}
}

// isExpanded reports whether systemd may replace a part of a value later.
func isExpanded(value string) bool { return strings.ContainsAny(value, "%$") }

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

func validVolume(value string) bool {
	parts := strings.SplitN(value, ":", 3)
	if len(parts) < 3 {
		return true
	}
	known := strings.Fields("ro rw z Z nocopy shared slave private rshared rslave rprivate consistent cached delegated")
	return !slices.ContainsFunc(strings.Split(parts[2], ","), func(option string) bool { return !slices.Contains(known, option) })
}
