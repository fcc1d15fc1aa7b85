//go:build full

package quadlet_test

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
)

const switches = "--replace --rm --detach --init --read-only --read-only-tmpfs --privileged --env-host --http-proxy --ignore --internal --ipv6 " +
	"--disable-dns --all-tags --tls-verify --force-rm --no-healthcheck --quiet --no-cache --until-healthy --interactive --tty -i -t -it"

// parseOptions reads the options before the first operand. A switch has the value "true" or "false".
func parseOptions(words []string, moreSwitches string) (options meaning, operands []string) {
	long := map[string]string{"-v": "--volume", "-e": "--env", "-d": "--detach", "-p": "--publish", "-m": "--memory", "-o": "--opt", "--net": "--network"}
	options = meaning{}
	for len(words) > 0 && strings.HasPrefix(words[0], "-") {
		name, value, hasValue := strings.Cut(words[0], "=")
		name, words = cmp.Or(long[name], name), words[1:]
		switch {
		case hasValue:
		case slices.Contains(strings.Fields(switches+" "+moreSwitches), name):
			value = "true"
		case len(words) > 0:
			value, words = words[0], words[1:]
		}
		options.add(name, value)
	}
	return options, words
}

// command records the facts about a generated command, and returns what it does.
func (r reader) command(key string, words []string) (events []string) {
	for path.Base(words[0]) == "sh" { // sh -c SCRIPT sh VARIABLE FILE COMMAND...
		r.add("secret variables", path.Base(words[5])+" "+words[4])
		words = words[6:]
	}
	switch path.Base(words[0]) {
	case "install":
		r.copies[lastOf(words)] = words
		return nil
	case "rm":
		return nil
	}
	global, words := parseOptions(words[1:], "")
	if install := r.copies[global.takeLast("--config")+"/config.json"]; install != nil {
		r.meaning["--authfile"] = []string{install[len(install)-2]}
	}
	maps.Copy(r.meaning, global)
	if words[0] == "image" {
		words = words[1:]
	}
	verb, rest := words[0], words[1:]
	if verb == "volume" || verb == "network" {
		verb, rest = verb+" "+rest[0], rest[1:]
	}
	switch {
	case verb == "rm" && r.isPodman: // with --force, podman stops the container first, and Docker kills it
		return []string{"stop", "remove"}
	case verb == "rm" && key != "ExecStartPre":
		return []string{"remove"}
	case verb == "stop":
		return []string{"stop"}
	case verb == "follow" && rest[0] == "--until-healthy":
		return []string{"wait for health"}
	case verb == "pull" && key == "ExecStartPre":
		r.add("pulls first", lastOf(rest))
		return nil
	case slices.Contains([]string{"rm", "follow", "tag", "volume inspect", "network inspect"}, verb):
		return nil
	case slices.Contains([]string{"run", "build", "pull", "volume create", "network create"}, verb):
		return r.creation(verb, rest)
	}
	return []string{strings.Join(words, "|")}
}

func (r reader) creation(verb string, words []string) (events []string) {
	o, operands := parseOptions(words, map[string]string{"build": "--pull"}[verb])
	events = []string{verb}
	if lastOf(o["--sdnotify"]) == "healthy" {
		events = append(events, "wait for health")
	} else if lastOf(o["--sdnotify"]) == "container" {
		events = append(events, "wait for the program")
	}
	switch verb {
	case "run":
		r.container(o, operands)
	case "build":
		r.build(o, operands)
	default:
		r.add("name", strings.TrimPrefix(strings.Join(operands, " "), "docker://"))
		r.driverOptions(o)
	}
	if system, arch, variant := o.takeLast("--os"), o.takeLast("--arch"), o.takeLast("--variant"); system+arch+variant != "" {
		o.add("--platform", strings.TrimRight(cmp.Or(system, "linux")+"/"+arch+"/"+variant, "/"))
	}
	o.take("--ignore")
	o.drop("--tls-verify", "true")
	o.drop("--policy", "always", "newer")
	o.drop("--ipam-driver", "host-local", "default")
	for name := range strings.FieldsSeq(strings.Replace(switches, "--tls-verify", "", 1)) {
		o.drop(name, "false")
	}
	for _, name := range []string{"--env", "--label", "--annotation", "--build-arg", "--opt"} {
		byKey := map[string]string{}
		for _, pair := range o[name] {
			key, _, _ := strings.Cut(pair, "=")
			byKey[key] = pair
		}
		o[name] = slices.Sorted(maps.Values(byKey))
	}
	maps.Copy(r.meaning, o)
	return events
}

// driverOptions gives those of a volume or a network Docker's names.
func (r reader) driverOptions(o meaning) {
	for _, name := range o.take("--interface-name") {
		o.add("--opt", cmp.Or(map[string]string{"macvlan": "parent="}[lastOf(o["--driver"])], "com.docker.network.bridge.name=")+name)
	}
	o.drop("--opt", "copy", "isolate", "isolate=true", "isolate=strict", "mode=managed")
	isBind := slices.Contains(o["--opt"], "type=bind")
	for i, option := range o["--opt"] {
		if mtu, found := strings.CutPrefix(option, "mtu="); found {
			o["--opt"][i] = "com.docker.network.driver.mtu=" + mtu
		}
		if strings.HasPrefix(option, "mode=") && lastOf(o["--driver"]) == "macvlan" {
			o["--opt"][i] = "macvlan_" + option
		}
	}
	if r.isPodman && isBind { // podman takes the type for the option
		flags := "o=bind"
		for _, option := range o["--opt"] {
			if more, found := strings.CutPrefix(option, "o="); found {
				flags += "," + more
			}
		}
		o.add("--opt", flags)
	}
}

func (r reader) build(o meaning, operands []string) {
	dir, file, context := cmp.Or(r.takeLast("Service.WorkingDirectory"), "/"), o.takeLast("--file"), lastOf(operands)
	within := func(dir, name string) string {
		if name == "" || strings.ContainsAny(name[:1], "/%") || strings.Contains(name, "://") {
			return name
		}
		return path.Join(dir, name)
	}
	context = within(dir, cmp.Or(context, path.Dir(file)))
	if dir == "/" { // which has no Containerfile, so podman goes on to the context
		dir = context
	}
	r.add("context and file", context, within(dir, file))
	if pull := o.takeLast("--pull"); pull != "" && pull != "missing" {
		r.add("pulls first", "base images")
	}
}
