package quadlet

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/commandline"
)

// UnitLabel is the label of a container that has the name of its unit, such as web.service. It is podman's.
const UnitLabel = "PODMAN_SYSTEMD_UNIT"

func containerOptions() []option {
	one, each, list, pairs := (*draft).one, (*draft).each, (*draft).list, (*draft).pairs
	return []option{
		{"HostName", "--hostname", one}, {"WorkingDir", "--workdir", one},
		{"Environment", "--env", pairs}, {"Label", "--label", pairs}, {"Annotation", "--annotation", pairs},
		{"PublishPort", "--publish", each}, {"ExposeHostPort", "--expose", each}, {"IP", "--ip", one}, {"IP6", "--ip6", one},
		{"DNS", "--dns", each}, {"DNSOption", "--dns-option", each}, {"DNSSearch", "--dns-search", each},
		{"ReadOnly", "--read-only", nil}, {"ShmSize", "--shm-size", one}, {"AddDevice", "--device", list},
		{"AddCapability", "--cap-add", list}, {"DropCapability", "--cap-drop", list}, {"NoNewPrivileges", "--security-opt=no-new-privileges", nil},
		{"SeccompProfile", "--security-opt=seccomp=", one}, {"AppArmor", "--security-opt=apparmor=", one},
		{"UserNS", "--userns", one}, {"GroupAdd", "--group-add", each},
		{"Memory", "--memory", one}, {"PidsLimit", "--pids-limit", one}, {"Ulimit", "--ulimit", each}, {"Sysctl", "--sysctl", list},
		{"RunInit", "--init", nil}, {"StopSignal", "--stop-signal", one}, {"StopTimeout", "--stop-timeout", one},
		{"LogDriver", "--log-driver", one}, {"LogOpt", "--log-opt", list},
		{"HealthInterval", "--health-interval", one}, {"HealthRetries", "--health-retries", one}, {"HealthTimeout", "--health-timeout", one},
		{"HealthStartPeriod", "--health-start-period", one}, {"HealthStartupInterval", "--health-start-interval", one},
		{"HealthOnFailure", "--annotation=" + healthAction + "=", one}, {"AutoUpdate", "--label=io.containers.autoupdate=", one},
	}
}

const containerKeys = `Image Exec Entrypoint EnvironmentFile Network NetworkAlias AddHost Volume Mount Tmpfs ReadOnlyTmpfs Timezone User Group
	Notify ReloadCmd ReloadSignal HealthCmd Pull Secret AuthFile CgroupsMode EnvironmentHost HttpProxy ImageVolume Retry RetryDelay
	SecurityLabelDisable SecurityLabelFileType SecurityLabelLevel SecurityLabelNested SecurityLabelType`

// container starts one that the engine keeps. The service's own process follows it: when the
// engine is replaced by an update, both go on.
func container(d *draft) {
	name, source := objectName(d.File), d.required("Image")
	image := imageName(d.object(source, source.value, "image", "build"))
	client := d.client()
	d.environment()
	d.networks()
	d.mounts()
	d.user()
	d.health()
	d.secrets()
	d.pull(client, image)
	arguments := append(d.entrypoint(), d.command("Exec")...)
	d.runArguments()
	// These depend on the options so far.
	d.hosts()
	d.scratch()
	d.limits()
	d.timeouts()

	run := slices.Concat(d.wrapper, client, []string{"run", "--detach", "--name", name, "--label", UnitLabel + "=%n"}, d.options, []string{image}, arguments)
	remove := []string{"-" + box, "rm", "--force", "--volumes", name}
	d.exec("ExecStartPre", remove...)
	d.exec("ExecStartPre", run...)
	hasOwnStop := len(d.all("Service", "ExecStop")) > 0
	d.own = append(d.own, follow(name, hasOwnStop)...)
	// systemd skips ExecStop= after a failed start or a failed command of the file. The container still gets its time to stop.
	d.exec("ExecStopPost", "-"+box, "stop", name)
	d.exec("ExecStopPost", remove...)
	d.reload(name)
	d.notify(name)
}

// Follow is the part of a service that stays with a container that runs, and stops it.
func Follow(container string) []string { return follow(container, false) }

func follow(container string, mayBeGone bool) []string {
	stop := join([]string{box, "stop", container})
	if mayBeGone {
		stop = "-" + stop
	}
	return []string{
		"SyslogIdentifier=%N", "SuccessExitStatus=143", // what most end with when they are told to
		"ExecStart=" + join([]string{box, "follow", container}), "ExecStop=" + stop,
	}
}

// runArguments adds PodmanArgs=, in which a tmpfs and a mount mean what they do in their own keys.
func (d *draft) runArguments() {
	translations := map[string]func(line){"--tmpfs": d.tmpfs, "--mount": d.mount}
	for words := d.podmanArgs("run"); len(words) > 0; words = words[1:] {
		l := words[0]
		flag, value, hasValue := strings.Cut(l.value, "=")
		switch translate := translations[flag]; {
		case translate != nil && hasValue:
			l.value = value
			translate(l)
		case translate != nil && len(words) > 1:
			words = words[1:]
			translate(words[0])
		default:
			d.option(l.value)
		}
	}
}

// given returns the values that an option of 'box run' has so far, from any key. That of a switch is "".
func (d *draft) given(names ...string) []string {
	command, _ := commandline.Parse("box", append([]string{"run"}, d.options...)) // podmanArgs has warned
	return command.Values(names...)
}

func (d *draft) isOneshot() bool { return d.last("Service", "Type").value == "oneshot" }

func (d *draft) timeouts() {
	if !d.isOneshot() { // whose start lasts as long as the container
		d.own = append(d.own, "TimeoutStartSec=900") // the image may have to be pulled
	}
	seconds := 0
	if given := d.given("--stop-timeout"); len(given) > 0 {
		var err error
		if seconds, err = strconv.Atoi(given[len(given)-1]); err != nil { // a variable, which systemd expands later
			seconds = -1
		}
	}
	d.own = append(d.own, stopTimeout(seconds))
}

// stopTimeout returns the line that lets a container take some seconds to stop, or for ever if
// they are negative. The image's default is shorter than systemd's, for which files are written.
func stopTimeout(seconds int) string {
	const ofSystemd, margin = 90, 30
	if seconds < 0 {
		return "TimeoutStopSec=infinity"
	}
	return fmt.Sprint("TimeoutStopSec=", max(ofSystemd, seconds+margin))
}

func (d *draft) user() {
	user, group := d.value("User"), d.last(d.section, "Group")
	switch {
	case user == "" && group.value != "":
		d.fail(group, "Group= needs User=")
	case group.value != "":
		d.option("--user", user+":"+group.value)
	case user != "":
		d.option("--user", user)
	}
}

func (d *draft) reload(name string) {
	command, signal := d.command("ReloadCmd"), d.last(d.section, "ReloadSignal")
	switch {
	case len(command) > 0 && signal.value != "":
		d.fail(signal, "ReloadCmd= and ReloadSignal= are mutually exclusive")
	case len(command) > 0:
		d.exec("ExecReload", append([]string{box, "exec", name}, command...)...)
	case signal.value != "":
		d.exec("ExecReload", box, "kill", "--signal", signal.value, name)
	}
}

func (d *draft) notify(name string) {
	switch l := d.last(d.section, "Notify"); {
	case d.isOneshot(): // it has started when its container has exited
	case strings.EqualFold(l.value, "healthy"):
		d.exec("ExecStartPost", box, "follow", "--until-healthy", name)
	case l.value != "conmon" && d.isTrue(l):
		d.fail(l, "Notify=yes is not supported; use Notify=healthy")
	}
}
