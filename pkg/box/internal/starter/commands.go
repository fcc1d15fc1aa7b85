package starter

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/commandline"
)

// unitsNaming returns the services whose commands start a container by its name. They may not have run yet.
func unitsNaming(root, container string) (units []string) {
	for _, pattern := range []string{"etc/systemd/system/*.service", "etc/systemd/system/*.service.d/*.conf", "run/systemd/generator/*.service"} {
		files, _ := filepath.Glob(filepath.Join(root, pattern)) // the pattern is valid
		for _, file := range files {
			unit := filepath.Base(file)
			if filepath.Ext(file) == ".conf" {
				unit = strings.TrimSuffix(filepath.Base(filepath.Dir(file)), ".d")
			}
			text, _ := os.ReadFile(file) // it may just have been removed
			if !strings.HasSuffix(unit, "@.service") && starts(unit, string(text), container) {
				units = append(units, unit)
			}
		}
	}
	return units
}

// starts reports whether one of a unit's commands creates or starts a container of that name.
func starts(unit, text, container string) bool {
	stem := strings.TrimSuffix(unit, ".service")
	prefix, instance, _ := strings.Cut(stem, "@")
	text = strings.NewReplacer("\\\n", " ", "%n", unit, "%N", stem, "%p", prefix, "%i", instance).Replace(text)
	for line := range strings.Lines(text) {
		key, command, _ := strings.Cut(strings.TrimSpace(line), "=")
		if !strings.HasPrefix(key, "ExecStart") {
			continue
		}
		command = strings.NewReplacer(`"`, "", "'", "", "--name=", "--name ").Replace(strings.TrimLeft(command, " @-:+!"))
		for _, simple := range strings.FieldsFunc(command, func(r rune) bool { return strings.ContainsRune(";&|", r) }) {
			if commandStarts(strings.Fields(simple), container) {
				return true
			}
		}
	}
	return false
}

func commandStarts(words []string, container string) bool {
	client := slices.IndexFunc(words, commandline.IsClient)
	if client < 0 {
		return false
	}
	args := words[client+1:]
	command, _ := commandline.Parse(filepath.Base(words[client]), args) // the verb is known even if an option is not
	switch strings.TrimPrefix(command.Verb, "container ") {
	case "start", "restart":
		return slices.Contains(args, container)
	case "run", "create":
		return slices.Contains(command.Values("--name"), container)
	}
	return false
}
