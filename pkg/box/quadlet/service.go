package quadlet

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// needsDaemon lets a unit start boxd through its socket, and stops the unit BEFORE boxd at
// shutdown. It must not be Requires=, which would stop the unit whenever boxd restarts.
const needsDaemon = "Wants=boxd.socket\nAfter=boxd.socket boxd.service\n"

// dependencyKeys are those of [Unit] in which a Quadlet file stands for its service.
const dependencyKeys = "After Before BindsTo Conflicts OnFailure OnSuccess PartOf PropagatesReloadTo PropagatesStopTo " +
	"ReloadPropagatedFrom Requires Requisite StopPropagatedFrom Upholds Wants"

func (d *draft) unitSection() string {
	out := []string{
		fmt.Sprintf("# Generated from %s; changes there apply after 'systemctl daemon-reload'.", d.Path),
		"[Unit]", "SourcePath=" + d.Path,
	}
	if d.unlessNo("Quadlet", "DefaultDependencies") {
		out = append(out, "Wants=network-online.target", "After=network-online.target")
	}
	out = append(out, strings.TrimSpace(needsDaemon))
	if len(d.directories) > 0 {
		out = append(out, "RequiresMountsFor="+join(d.directories))
	}
	for _, need := range d.needs {
		out = append(out, "Requires="+need, "After="+need)
	}
	for _, l := range d.lines {
		if l.section != "Unit" {
			continue
		}
		if slices.Contains(strings.Fields(dependencyKeys), l.key) {
			l.value = d.services(l)
		}
		out = append(out, l.key+"="+l.value)
	}
	return strings.Join(out, "\n") + "\n"
}

// services returns a list of units with the names of services instead of those of Quadlet files.
func (d *draft) services(l line) string {
	units := values(d.words(literal, l))
	for i, name := range units {
		if f, found := d.set[name]; found {
			units[i] = serviceName(f)
		} else if extension := filepath.Ext(name); slices.Contains(Extensions, extension) || slices.Contains(Unsupported, extension) {
			d.fail(l, "%w", MissingError{name})
		}
	}
	return strings.Join(units, " ")
}

// serviceSection puts the file's commands and ours into the order that they have under podman.
// It leaves out the file's empty assignments of commands, which would take ours back too.
func (d *draft) serviceSection() string {
	out := []string{"[Service]"}
	commands := func(from, to string) {
		for _, l := range d.all("Service", from) {
			out = append(out, to+"="+l.value)
		}
	}
	isContainer := d.kind() == "container"
	commands("ExecCondition", "ExecCondition")
	commands("ExecStartPre", "ExecStartPre")
	commands("ExecStart", "ExecStartPre") // what podman does in ExecStart=, we begin in ExecStartPre=
	commands("ExecReload", "ExecReload")
	commands("ExecStop", "ExecStop")
	if !isContainer {
		commands("ExecStopPost", "ExecStopPost")
	}
	for _, l := range d.own {
		if key, _, _ := strings.Cut(l, "="); isCommand(key) || d.last("Service", key).number == 0 {
			out = append(out, l)
		}
	}
	commands("ExecStartPost", "ExecStartPost")
	if isContainer { // podman has removed the container by then
		commands("ExecStopPost", "ExecStopPost")
	}
	for _, l := range d.lines {
		// podman's default: the service has started once its container runs, as it has here anyway.
		notifies := l.key == "Type" && d.last("Service", "Type").value == "notify"
		isLimit := isContainer && ReachesContainer(l.key)
		if l.section == "Service" && !isCommand(l.key) && !notifies && !isLimit {
			out = append(out, l.key+"="+l.value)
		}
	}
	return strings.Join(out, "\n") + "\n"
}

func isCommand(key string) bool {
	return slices.Contains(strings.Fields("ExecCondition ExecStartPre ExecStart ExecStartPost ExecReload ExecStop ExecStopPost"), key)
}

// checkAliases warns of an alias that another service has taken.
func (d *draft) checkAliases(earlier []Service) {
	for _, l := range d.words(literal, d.all("Install", "Alias")...) {
		if i := slices.IndexFunc(earlier, func(s Service) bool { return slices.Contains(s.Links, l.value) }); i >= 0 {
			d.warn(l, "Alias=%s is ignored: %s has that alias", l.value, earlier[i].Name)
		}
	}
}

// installed reads [Install] as `systemctl enable` would.
func (d *draft) installed(service string) (links []string) {
	names := func(key string) []string {
		words := d.words(literal, d.all("Install", key)...)
		for _, l := range words {
			if strings.Contains(l.value, "/") {
				d.fail(l, "%s=: %q is not the name of a unit", key, l.value)
			}
		}
		return values(words)
	}
	links = names("Alias")
	if prefix, isTemplate := strings.CutSuffix(service, "@.service"); isTemplate {
		instance := d.last("Install", "DefaultInstance").value
		if instance == "" {
			return links // somebody starts name@instance
		}
		service = prefix + "@" + instance + ".service"
	}
	for _, key := range []struct{ name, dir string }{{"WantedBy", ".wants/"}, {"RequiredBy", ".requires/"}, {"UpheldBy", ".upholds/"}} {
		for _, unit := range names(key.name) {
			links = append(links, unit+key.dir+service)
		}
	}
	return links
}
