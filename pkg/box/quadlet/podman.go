package quadlet

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Keys whose values podman takes as they are, and box does not.

// entrypoint returns the arguments that Entrypoint= has if it is a list in JSON.
func (d *draft) entrypoint(k kind) ([]string, error) {
	value := d.last(k.section, "Entrypoint")
	if value == "" {
		return nil, nil
	}
	list := []string{value}
	if value[0] == '[' && (json.Unmarshal([]byte(value), &list) != nil || len(list) == 0) {
		return nil, fmt.Errorf(`Entrypoint=: %s is no list like ["sh", "-c"]`, value)
	}
	d.command = append(d.command, "--entrypoint", list[0])
	return list[1:], nil
}

// healthExec is spec.HealthExecAnnotation: docker's --health-cmd always goes through a shell.
const healthExec = "io.corebox.health-exec"

func health(d *draft, k kind) error {
	value := d.last(k.section, "HealthCmd")
	var list []string
	if json.Unmarshal([]byte(value), &list) != nil || len(list) == 0 {
		switch first, rest, _ := strings.Cut(value, " "); first {
		case "":
			return nil
		case "CMD":
			list = strings.Fields(value)
		case "CMD-SHELL":
			list = []string{first, rest}
		default:
			list = []string{"CMD-SHELL", value}
		}
	} else if len(list) == 1 && strings.Contains(list[0], " ") {
		list = []string{"CMD-SHELL", list[0]}
	}
	switch {
	case strings.EqualFold(value, "none"), strings.EqualFold(list[0], "none"):
		d.command = append(d.command, "--no-healthcheck")
		return nil
	case len(list) == 1 && (list[0] == "CMD" || list[0] == "CMD-SHELL"):
		return fmt.Errorf("HealthCmd=%s names no command", value)
	case list[0] == "CMD-SHELL":
		d.command = append(d.command, "--health-cmd", strings.Join(list[1:], " "))
		return nil
	case list[0] == "CMD":
		list = list[1:]
	}
	command, err := json.Marshal(list)
	d.command = append(d.command, "--annotation", healthExec+"="+string(command))
	return err
}

func pull(d *draft, k kind) error {
	switch value := d.last(k.section, "Pull"); value {
	case "":
	case "newer": // a registry that does not answer is no reason not to start
		image, err := d.image(d.last(k.section, "Image"))
		if err != nil {
			return err
		}
		client, err := d.client(k)
		d.own = append(d.own, "ExecStartPre=-"+join(append(client, "pull", "--quiet", image)))
		return err
	default:
		d.command = append(d.command, "--pull", value)
	}
	return nil
}

// scratch gives a container that is read-only the folders to write in that podman would.
func scratch(d *draft, k kind) error {
	if readOnly, err := d.yes(k.section, "ReadOnly"); !readOnly {
		return err
	}
	if wanted, err := d.unlessNo(k.section, "ReadOnlyTmpfs"); !wanted {
		return err
	}
	var named []string
	for _, value := range d.all(k.section, "Volume") {
		parts := strings.Split(value, ":")
		named = append(named, parts[min(1, len(parts)-1)])
	}
	for _, value := range slices.Concat(d.all(k.section, "Tmpfs"), d.all(k.section, "Mount")) {
		named = append(named, strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(":,=", r) })...)
	}
	for _, folder := range []string{"/run", "/tmp", "/var/tmp"} {
		if !slices.Contains(named, folder) {
			d.command = append(d.command, "--tmpfs", folder+":exec")
		}
	}
	return nil
}
