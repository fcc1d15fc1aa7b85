package quadlet

import (
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// Keys whose values podman takes as they are, and box does not.

// These annotations are those of package spec, for what Docker's API lacks.
const (
	healthExec   = "io.corebox.health-exec"
	healthAction = "io.corebox.health-on-failure"
	timezone     = "io.corebox.timezone"
)

func (d *draft) environment() {
	for _, l := range d.arguments("EnvironmentFile") {
		if strings.HasPrefix(l.value, "-") {
			d.warn(l, "a dash does not make EnvironmentFile= optional in [Container], and is a part of the file's name")
		}
		d.option("--env-file", d.beside(l.value))
	}
	for _, l := range d.one("Timezone") {
		if isZone(l.value) {
			d.option("--annotation", timezone+"="+l.value)
			continue
		}
		d.warn(l, "Timezone=%s is not a known time zone, so it only sets the variable TZ; use local, or a name such as Europe/Paris", l.value)
		d.option("--env", "TZ="+l.value)
	}
}

func isZone(name string) bool {
	_, err := time.LoadLocation(name)
	return name == "local" || isExpanded(name) || err == nil && name != "Local"
}

// entrypoint returns the arguments that Entrypoint= has if it is a list in JSON. An empty value
// removes the entrypoint of the image.
func (d *draft) entrypoint() []string {
	l := d.last(d.section, "Entrypoint")
	if l.number == 0 {
		return nil
	}
	list := []string{l.value}
	if strings.HasPrefix(l.value, "[") && (json.Unmarshal([]byte(l.value), &list) != nil || len(list) == 0) {
		d.fail(l, `Entrypoint=: %s is no list like ["sh", "-c"]`, l.value)
		return nil
	}
	d.option("--entrypoint", list[0])
	return list[1:]
}

func (d *draft) health() {
	for _, l := range d.one("HealthCmd") {
		switch kind, command := healthTest(l.value); {
		case kind == "NONE":
			d.option("--no-healthcheck")
		case len(command) == 0:
			d.fail(l, "HealthCmd=%s names no command", l.value)
		case kind == "CMD-SHELL":
			d.option("--health-cmd", strings.Join(command, " "))
		default: // docker's --health-cmd always goes through a shell
			list, _ := json.Marshal(command) // strings always can be
			d.option("--annotation", healthExec+"="+string(list))
		}
	}
}

// healthTest reads podman's --health-cmd. The kind is CMD, CMD-SHELL or NONE.
func healthTest(value string) (kind string, command []string) {
	var list []string
	isList := json.Unmarshal([]byte(value), &list) == nil && len(list) > 0
	if !isList {
		list = strings.SplitN(value, " ", 2)
	}
	switch kind = strings.ToUpper(list[0]); {
	case kind == "CMD" && !isList:
		return kind, strings.Fields(value)[1:]
	case kind == "CMD", kind == "CMD-SHELL", kind == "NONE":
		return kind, list[1:]
	case !isList:
		return "CMD-SHELL", []string{value}
	case len(list) == 1 && strings.ContainsAny(list[0], " \t$|&;<>()`*?~\"'\\"): // a plain word needs no shell in the image
		return "CMD-SHELL", list
	}
	return "CMD", list
}

func (d *draft) pull(client []string, image string) {
	switch policy := d.value("Pull"); policy {
	case "":
	case "newer": // a registry that does not answer is no reason not to start
		d.exec("ExecStartPre", slices.Concat([]string{"-" + box}, client[1:], []string{"pull", "--quiet", image})...)
	default:
		d.option("--pull", policy)
	}
}
