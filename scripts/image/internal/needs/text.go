package needs

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// lines returns the lines of a unit or a rules file, with continuations joined and without comments.
func lines(data []byte) []string {
	var all []string
	for line := range strings.Lines(strings.ReplaceAll(string(data), "\\\n", " ")) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' && line[0] != ';' {
			all = append(all, line)
		}
	}
	return all
}

// ofUnit reads a unit or a drop-in: systemd.unit(5), systemd.service(5).
func ofUnit(data []byte) ([]Need, error) {
	dependencies := []string{"Requires", "Requisite", "BindsTo", "Wants", "Upholds", "OnFailure", "Unit", "Service", "Sockets"}
	var found []Need
	for _, line := range lines(data) {
		key, value, _ := strings.Cut(line, "=")
		key = strings.TrimSpace(key)
		isCommand := strings.HasPrefix(key, "Exec") && key != "ExecPaths" && key != "ExecSearchPath"
		if isCommand {
			found = append(found, program(strings.TrimLeft(value, " -@:+!|"), "/usr/bin")...)
		}
		if slices.Contains(dependencies, key) {
			found = append(found, units(value)...)
		}
	}
	return found, nil
}

// ofRules reads udev(7).
func ofRules(data []byte) ([]Need, error) {
	assignment := regexp.MustCompile(`([A-Z]+(?:\{[^}]*\})?)\s*(?:==|!=|\+=|:=|=)\s*"([^"]*)"`)
	var found []Need
	for _, line := range lines(data) {
		for _, match := range assignment.FindAllStringSubmatch(line, -1) {
			key, value := match[1], match[2]
			switch key {
			case "PROGRAM", "RUN", "RUN{program}", "IMPORT{program}":
				found = append(found, program(value, "/usr/lib/udev")...)
			case "ENV{SYSTEMD_WANTS}":
				found = append(found, units(value)...)
			case "RUN{builtin}":
				modules, ok := strings.CutPrefix(value, "kmod load")
				if ok {
					found = append(found, each(Module, strings.Fields(modules))...)
				}
			}
		}
	}
	return found, nil
}

// ofModuleList reads modules-load.d(5).
func ofModuleList(data []byte) ([]Need, error) { return each(Module, lines(data)), nil }

func each(kind Kind, names []string) []Need {
	return lists.Map(names, func(name string) Need { return Need{Kind: kind, Name: name} })
}

// program returns the program of a command line, where a plain name is looked up in dir. It
// returns nothing if only a running node can tell.
func program(command, dir string) []Need {
	words := strings.Fields(command)
	if len(words) == 0 {
		return nil
	}
	name := strings.Trim(words[0], `"'`)
	if !path.IsAbs(name) {
		name = path.Join(dir, name)
	}
	isBelow := func(dir string) bool { return strings.HasPrefix(name, dir) }
	readOnly := slices.ContainsFunc([]string{"/usr/", "/bin/", "/sbin/", "/lib/"}, isBelow) && !isBelow("/usr/local/")
	if !readOnly || strings.ContainsAny(name, "$%") {
		return nil
	}
	return []Need{{Kind: Program, Name: name}}
}

// units returns those of a list that must be files. systemd makes devices, mounts and slices itself.
func units(list string) []Need {
	var found []Need
	for name := range strings.FieldsSeq(list) {
		suffix := path.Ext(name)
		if !slices.Contains([]string{".service", ".socket", ".target", ".timer", ".path"}, suffix) {
			continue
		}
		prefix, instance, isInstance := strings.Cut(strings.TrimSuffix(name, suffix), "@")
		if isInstance {
			name = prefix + "@" + suffix
		}
		if prefix == "modprobe" {
			found = append(found, Need{Kind: Module, Name: instance})
		}
		if !strings.ContainsAny(name, "$%") {
			found = append(found, Need{Kind: Unit, Name: name})
		}
	}
	return found
}
