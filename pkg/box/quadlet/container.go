package quadlet

import (
	"errors"
	"fmt"
	slashpath "path"
	"slices"
	"strings"
)

func containerOptions() []option {
	return []option{
		{"HostName", "--hostname", one}, {"WorkingDir", "--workdir", one},
		{"Environment", "--env", words}, {"EnvironmentFile", "--env-file", path},
		{"Label", "--label", words}, {"Annotation", "--annotation", words},
		{"PublishPort", "--publish", each}, {"ExposeHostPort", "--expose", each}, {"IP", "--ip", one}, {"IP6", "--ip6", one}, {"NetworkAlias", "--network-alias", each},
		{"DNS", "--dns", each}, {"DNSOption", "--dns-option", each}, {"DNSSearch", "--dns-search", each}, {"AddHost", "--add-host", each},
		{"Tmpfs", "--tmpfs", each}, {"ReadOnly", "--read-only", yes}, {"ShmSize", "--shm-size", one},
		{"AddCapability", "--cap-add", words}, {"DropCapability", "--cap-drop", words}, {"NoNewPrivileges", "--security-opt=no-new-privileges", yes},
		{"SeccompProfile", "--security-opt=seccomp=", one}, {"UserNS", "--userns", one}, {"GroupAdd", "--group-add", each},
		{"Memory", "--memory", one}, {"PidsLimit", "--pids-limit", one}, {"Ulimit", "--ulimit", each}, {"Sysctl", "--sysctl", words},
		{"RunInit", "--init", yes}, {"StopSignal", "--stop-signal", one}, {"StopTimeout", "--stop-timeout", one},
		{"LogDriver", "--log-driver", one}, {"LogOpt", "--log-opt", each},
		{"HealthInterval", "--health-interval", one}, {"HealthRetries", "--health-retries", one}, {"HealthTimeout", "--health-timeout", one},
		{"HealthStartPeriod", "--health-start-period", one}, {"HealthStartupInterval", "--health-start-interval", one},
	}
}

// container starts one that the engine keeps. The service's own process follows it: when the
// engine is replaced by an update, both go on.
func container(d *draft, k kind) error {
	name := d.last(k.section, "ContainerName")
	if name == "" {
		name = "systemd-%N"
		if strings.Contains(d.stem(), "@") {
			name = "systemd-%p_%i"
		}
	}
	image, err := d.image(d.last(k.section, "Image"))
	if err != nil {
		return err
	}
	client, err := d.client(k)
	if err != nil {
		return err
	}
	d.command = append(client, "run", "--detach", "--name", name)
	for _, step := range []func(*draft, kind) error{networks, mounts, user, devices, health, pull, scratch, secrets} {
		if err := step(d, k); err != nil {
			return err
		}
	}
	if err := d.add(k); err != nil {
		return err
	}
	d.limits()
	if _, err := d.yes(k.section, "SecurityLabelDisable"); err != nil {
		return err
	}
	if update := d.last(k.section, "AutoUpdate"); update != "" {
		d.command = append(d.command, "--label", "io.containers.autoupdate="+update)
	}
	command := d.all(k.section, "Exec")
	arguments, err := split(strings.Join(command[max(0, len(command)-1):], ""))
	if err != nil {
		return fmt.Errorf("Exec=: %w", err)
	}
	before, err := d.entrypoint(k)
	if err != nil {
		return err
	}
	remove := join([]string{box, "rm", "--force", "--volumes", name})
	d.own = append(d.own, Follow(name)...)
	if d.last("Service", "Type") != "oneshot" { // whose start lasts as long as the container
		d.own = append(d.own, "TimeoutStartSec=900") // the image may have to be pulled
	}
	d.own = append(d.own, "ExecStartPre=-"+remove, "ExecStartPre="+join(slices.Concat(d.command, []string{image}, before, arguments)), "ExecStopPost=-"+remove)
	return errors.Join(d.reload(k, name), d.notify(k, name))
}

// Follow is the part of a service that stays with a container that runs, and stops it.
func Follow(container string) []string {
	return []string{
		"SyslogIdentifier=%N", "SuccessExitStatus=143", // what most end with when they are told to
		"ExecStart=" + join([]string{box, "follow", container}), "ExecStop=" + join([]string{box, "stop", container}),
	}
}

// image returns the image of a container: by name, or what an .image or .build file makes.
func (d *draft) image(name string) (string, error) {
	switch end := slashpath.Ext(name); end {
	case "":
		if name == "" {
			return "", errors.New("Image= is missing")
		}
	case ".image", ".build":
		return d.object(name, end[1:])
	}
	return name, nil
}

func networks(d *draft, k kind) error {
	for _, value := range d.all(k.section, "Network") {
		name, options, _ := strings.Cut(value, ":")
		if name == "container" { // container:NAME is one thing
			d.command = append(d.command, "--network", value)
			continue
		}
		if other, ok := d.set[name]; ok && other.kind() == "container" {
			service := d.set.name(other) + ".service"
			d.needs = append(d.needs, service)
			name = "container:" + strings.ReplaceAll(containerName(other), "%N", d.set.name(other))
		}
		name, err := d.object(name, "network")
		if err != nil {
			return err
		}
		if options, _ := networkOptions(options); options != "" { // ip=10.0.0.2,alias=db
			name = "name=" + name + "," + options
		}
		d.command = append(d.command, "--network", name)
	}
	return nil
}

func containerName(f *File) string {
	if name := f.last("Container", "ContainerName"); name != "" {
		return name
	}
	return "systemd-%N"
}

func mounts(d *draft, k kind) error {
	for _, value := range d.all(k.section, "Volume") {
		source, rest, bind := strings.Cut(value, ":")
		if !bind {
			d.command = append(d.command, "--volume", value)
			continue
		}
		source, err := d.object(source, "volume")
		if err != nil {
			return err
		}
		if strings.HasPrefix(source, ".") {
			source = d.beside(source)
		}
		d.awaitMount(source)
		d.command = append(d.command, "--volume", source+":"+rest)
	}
	switch zone := d.last(k.section, "Timezone"); zone {
	case "":
	case "local":
		d.command = append(d.command, "--volume", "/etc/localtime:/etc/localtime:ro")
	default:
		d.command = append(d.command, "--env", "TZ="+zone)
	}
	for _, value := range d.all(k.section, "Mount") {
		fields := strings.Split(value, ",")
		for i, field := range fields {
			key, source, _ := strings.Cut(field, "=")
			if key != "source" && key != "src" {
				continue
			}
			source, err := d.object(source, "volume")
			if err != nil {
				return err
			}
			if strings.HasPrefix(source, ".") {
				source = d.beside(source)
			}
			d.awaitMount(source)
			fields[i] = key + "=" + source
		}
		d.command = append(d.command, "--mount", strings.Join(fields, ","))
	}
	return nil
}

// awaitMount has the service wait for the file system of a volume that is a folder of the machine.
func (d *draft) awaitMount(source string) {
	if slashpath.IsAbs(source) {
		d.folders = append(d.folders, source)
	}
}

func user(d *draft, k kind) error {
	user, group := d.last(k.section, "User"), d.last(k.section, "Group")
	switch {
	case user == "" && group != "":
		return errors.New("Group= needs User=")
	case group != "":
		user += ":" + group
	}
	if user != "" {
		d.command = append(d.command, "--user", user)
	}
	return nil
}

// devices: one that may be missing has a dash in front. Whether it is there is known when the
// container starts, not here.
func devices(d *draft, k kind) error {
	all, err := d.words(k.section, "AddDevice")
	for _, device := range all {
		if strings.HasPrefix(device, "-") {
			return fmt.Errorf("AddDevice=%s: optional devices are not supported; remove the dash", device)
		}
		d.command = append(d.command, "--device", device)
	}
	return err
}

func (d *draft) reload(k kind, name string) error {
	command, signal := d.last(k.section, "ReloadCmd"), d.last(k.section, "ReloadSignal")
	words, err := split(command)
	switch {
	case err != nil:
		return fmt.Errorf("ReloadCmd=: %w", err)
	case command != "" && signal != "":
		return errors.New("ReloadCmd= and ReloadSignal= are mutually exclusive")
	case command != "":
		d.own = append(d.own, "ExecReload="+join(append([]string{box, "exec", name}, words...)))
	case signal != "":
		d.own = append(d.own, "ExecReload="+join([]string{box, "kill", "--signal", signal, name}))
	}
	return nil
}

func (d *draft) notify(k kind, name string) error {
	if d.last(k.section, "Notify") == "healthy" {
		d.own = append(d.own, "ExecStartPost="+join([]string{box, "follow", "--until-healthy", name}))
		return nil
	}
	if wanted, err := d.yes(k.section, "Notify"); !wanted {
		return err
	}
	return errors.New("Notify=yes is not supported; use Notify=healthy")
}
