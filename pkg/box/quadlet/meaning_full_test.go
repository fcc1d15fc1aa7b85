//go:build full

package quadlet_test

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file and commands_full_test.go are the oracle: they say what a generated service does, by
// the manuals of systemd, podman and Docker. They share no code with the generator.

// A meaning has the facts about a service by their names, such as "order of start" or "--env".
type meaning map[string][]string

func (m meaning) add(name string, values ...string) { m[name] = append(m[name], values...) }

func (m meaning) take(name string) []string {
	values := m[name]
	delete(m, name)
	return values
}

func (m meaning) takeLast(name string) string { return lastOf(m.take(name)) }

func (m meaning) drop(name string, values ...string) {
	m[name] = slices.DeleteFunc(m[name], func(value string) bool { return slices.Contains(values, value) })
}

func lastOf(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// readUnit returns the settings of [Unit] and [Service], as in "Service.Type".
func readUnit(text string) meaning {
	m, section := meaning{}, ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		key, value, assigns := strings.Cut(line, "=")
		name := section + "." + key
		switch {
		case strings.HasPrefix(line, "["):
			section = strings.Trim(line, "[]")
		case !assigns, strings.ContainsAny(line[:1], "#;"), section != "Unit" && section != "Service":
		case value == "" && strings.HasPrefix(key, "Exec"):
			delete(m, name)
		case slices.Contains(strings.Fields("After Before Wants Requires RequiresMountsFor BindsTo PartOf Conflicts"), key):
			m[name] = slices.Compact(slices.Sorted(slices.Values(append(m[name], wordsOf(value)...))))
		default:
			m.add(name, value)
		}
	}
	return m
}

var generatedWord = regexp.MustCompile(`"(\\.|[^"\\])*"|[^ ]+`)

// wordsOf splits a line that a generator has quoted.
func wordsOf(line string) []string {
	words := generatedWord.FindAllString(line, -1)
	for i, word := range words {
		if plain, err := strconv.Unquote(word); err == nil && word[0] == '"' {
			words[i] = plain
		}
	}
	return words
}

// A reader finds the meaning of the service of one generator.
type reader struct {
	meaning
	isPodman bool
	copies   map[string][]string // the words of install(1), by the file that it writes
}

func meaningOf(text string, links []string, isPodman bool) meaning {
	r := reader{readUnit(text), isPodman, map[string][]string{}}
	r.add("links", slices.Compact(slices.Sorted(slices.Values(links)))...)
	afterFailure := slices.Clone(r.meaning["Service.ExecStopPost"])
	r.add("order of start", r.events("ExecCondition", "ExecStartPre", "ExecStart", "ExecStartPost")...)
	r.add("order of reload", r.events("ExecReload")...)
	r.add("order of stop", r.events("ExecStop", "ExecStopPost")...)
	r.meaning["Service.ExecStopPost"] = afterFailure
	r.add("after a failure", slices.DeleteFunc(r.events("ExecStopPost"), func(e string) bool { return e != "stop" && e != "remove" })...)
	if isPodman {
		r.meaning["Unit.RequiresMountsFor"] = slices.DeleteFunc(r.meaning["Unit.RequiresMountsFor"], func(dir string) bool {
			return dir == "%t/containers" || strings.IndexAny(dir, "/%") != 0 // systemd skips a relative path
		})
		r.drop("Service.Environment", "PODMAN_SYSTEMD_UNIT=%n")
	}
	for _, key := range []string{"Unit.Wants", "Unit.After", "Unit.Requires"} {
		r.meaning[key] = slices.DeleteFunc(r.meaning[key], func(unit string) bool {
			return strings.HasPrefix(unit, "boxd.") || strings.HasPrefix(unit, "corebox-secret@")
		})
	}
	// How systemd learns that the container runs, and how it ends the process that follows it.
	r.drop("Service.Type", "notify")
	for _, key := range strings.Fields("NotifyAccess KillMode Delegate X-Secret") {
		r.take("Service." + key)
	}
	if lastOf(r.meaning["Service.Type"]) != "oneshot" {
		r.take("Service.Type")
	}
	r.meaning["Service.Type"] = slices.Compact(r.meaning["Service.Type"])
	return r.meaning
}

// events returns what the commands of some keys do. It names those of the file by their text.
func (r reader) events(keys ...string) (events []string) {
	for _, key := range keys {
		for _, line := range r.take("Service." + key) {
			isGenerated := strings.Contains(line, podmanProgram) || strings.Contains(line, "/usr/bin/box ") || strings.Contains(line, " /run/corebox/quadlet/")
			if !isGenerated {
				events = append(events, line)
				continue
			}
			for _, event := range r.command(key, wordsOf(strings.TrimPrefix(line, "-"))) {
				if !slices.Contains(events, event) {
					events = append(events, event)
				}
			}
		}
	}
	return events
}

// allowances removes from two meanings the differences that the manual states for every service.
func allowances(ours, podmans meaning) {
	for key, value := range map[string]string{"Service.SuccessExitStatus": "143", "Service.TimeoutStartSec": "900"} {
		if podmans[key] == nil {
			ours.drop(key, value)
		}
	}
	// Without the setting, podman's service has systemd's 90 seconds, and ours the image's 30.
	if podmans["Service.TimeoutStopSec"] == nil && podmans["image"] != nil && podmans["--name"] != nil {
		limit := ours.takeLast("Service.TimeoutStopSec")
		seconds, _ := strconv.Atoi(limit)
		needed, _ := strconv.Atoi(lastOf(podmans["--stop-timeout"]))
		if limit != "infinity" && (seconds < 90 || seconds <= needed) {
			ours.add("too little time to stop", limit)
		}
	}
	// A limit of the service becomes one of the container. TestLimitsReachTheContainer checks the values.
	for key, options := range map[string]string{"MemoryMax": "--memory", "CPUQuota": "--cpu-quota --cpu-period", "TasksMax": "--pids-limit"} {
		if podmans["Service."+key] != nil && ours[strings.Fields(options)[0]] != nil {
			podmans.take("Service." + key)
			for option := range strings.FieldsSeq(options) {
				ours.take(option)
			}
		}
	}
	for _, m := range []meaning{ours, podmans} {
		maps.DeleteFunc(m, func(_ string, values []string) bool { return len(values) == 0 })
	}
}

// container turns the options of run into facts.
func (r reader) container(o meaning, operands []string) {
	if len(operands) == 0 { // an option has taken the image for its value
		operands = []string{""}
	}
	for _, name := range strings.Fields("--replace --rm --detach --sdnotify") {
		o.take(name)
	}
	o.drop("--cgroups", "split")
	o.drop("--security-opt", "label=disable") // there is no SELinux
	o.drop("--image-volume", "bind", "anonymous")
	slices.Sort(o["--security-opt"])
	for _, name := range []string{"--cap-add", "--cap-drop"} {
		o[name] = strings.Fields(strings.ToLower(strings.Join(o[name], " ")))
	}
	if r.isPodman {
		o.add("--label", "PODMAN_SYSTEMD_UNIT=%n") // podman takes it from its environment
	}
	for option, annotation := range map[string]string{"--tz": "timezone", "--health-on-failure": "health-on-failure"} {
		for _, value := range o.take(option) {
			o.add("--annotation", "io.corebox."+annotation+"="+value)
		}
	}
	if o["--pull"] != nil && lastOf(o["--pull"]) == "newer" {
		r.add("pulls first", strings.TrimPrefix(operands[0], "docker://"))
		o.take("--pull")
	}
	r.process(o, operands)
	r.health(o)
	r.secrets(o)
	r.mounts(o)
	r.networks(o)
}

func (r reader) process(o meaning, operands []string) {
	r.add("image", strings.TrimPrefix(operands[0], "docker://"))
	if o["--entrypoint"] != nil {
		value := o.takeLast("--entrypoint")
		var list []string
		if !r.isPodman || json.Unmarshal([]byte(value), &list) != nil {
			list = []string{value}
		}
		r.add("process", append([]string{"without the image's entrypoint"}, list...)...)
	}
	r.add("process", operands[1:]...)
}

func (r reader) health(o meaning) {
	var test []string
	value := o.takeLast("--health-cmd")
	first, rest, _ := strings.Cut(value, " ")
	switch {
	case o.take("--no-healthcheck") != nil:
		test = []string{"NONE"}
	case value == "":
	case !r.isPodman:
		test = []string{"CMD-SHELL", value}
	case json.Unmarshal([]byte(value), &test) == nil:
		if !slices.Contains([]string{"CMD", "CMD-SHELL", "NONE"}, strings.ToUpper(test[0])) {
			test = append([]string{map[bool]string{true: "CMD", false: "CMD-SHELL"}[len(test) > 1]}, test...)
		}
	case strings.EqualFold(first, "CMD"), strings.EqualFold(first, "NONE"):
		test = strings.Fields(value)
	case strings.EqualFold(first, "CMD-SHELL"):
		test = []string{first, rest}
	default:
		test = []string{"CMD-SHELL", value}
	}
	for _, annotation := range slices.Clone(o["--annotation"]) {
		if list, found := strings.CutPrefix(annotation, "io.corebox.health-exec="); found && json.Unmarshal([]byte(list), &test) == nil {
			test = append([]string{"CMD"}, test...)
			o.drop("--annotation", annotation)
		}
	}
	if len(test) == 0 {
		return
	}
	switch kind, script := strings.ToUpper(test[0]), strings.Join(test[1:], " "); {
	case kind == "NONE":
		r.add("health check", kind)
	case kind == "CMD" || regexp.MustCompile(`^[\w/.-]+$`).MatchString(script):
		r.add("health check", test[1:]...)
	default:
		r.add("health check", "/bin/sh", "-c", script)
	}
}

func fieldsOf(text string) map[string]string {
	fields := map[string]string{}
	for field := range strings.SplitSeq(text, ",") {
		if key, value, assigns := strings.Cut(field, "="); assigns {
			fields[key] = value
		} else if key != "" {
			fields[key] = "true"
		}
	}
	return fields
}

func textOf(fields map[string]string) string {
	var list []string
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if fields[key] != "false" {
			list = append(list, key+"="+fields[key])
		}
	}
	return strings.Join(list, ",")
}

func (r reader) secrets(o meaning) {
	for _, value := range o.take("--secret") {
		f := fieldsOf("source=" + strings.TrimPrefix(value, "source="))
		target := cmp.Or(f["target"], f["source"])
		if f["type"] == "env" {
			r.add("secret variables", f["source"]+" "+target)
			o.add("--env", target)
			continue
		}
		if !path.IsAbs(target) {
			target = "/run/secrets/" + target
		}
		r.add("secret files", f["source"], target, cmp.Or(f["mode"], "0444"), cmp.Or(f["uid"], "0"), cmp.Or(f["gid"], "0"))
	}
	for _, mount := range slices.Clone(o["--mount"]) {
		f := fieldsOf(mount)
		if install := r.copies[f["source"]]; install != nil {
			flags, files := parseOptions(install[1:], "")
			r.add("secret files", path.Base(files[0]), f["target"], flags.takeLast("--memory"), flags.takeLast("--opt"), flags.takeLast("-g"))
			o.drop("--mount", mount)
		}
	}
}

func (r reader) mounts(o meaning) {
	mounts := map[string]string{} // by target
	for _, value := range o.take("--volume") {
		parts := strings.Split(value, ":")
		mounts[path.Clean(parts[min(1, len(parts)-1)])] += value
	}
	for _, value := range o.take("--tmpfs") {
		target, options, _ := strings.Cut(value, ":")
		mounts[path.Clean(target)] += r.tmpfs(fieldsOf(options))
	}
	synonyms := map[string]string{
		"src": "source", "dst": "target", "dest": "target", "destination": "target", "readonly": "ro", "tmpfs-size": "size", "tmpfs-mode": "mode", "chown": "U",
		"volume-subpath": "subpath", "image-subpath": "subpath",
	}
	for _, value := range o.take("--mount") {
		f := map[string]string{"type": "volume"}
		for key, value := range fieldsOf(value) {
			f[cmp.Or(synonyms[key], key)] = value
		}
		target := path.Clean(f["target"])
		for _, key := range []string{"target", "relabel", "z", "Z", "rw"} {
			delete(f, key)
		}
		if f["type"] == "tmpfs" {
			delete(f, "type")
			mounts[target] += r.tmpfs(f, o["--user"]...)
		} else {
			mounts[target] += textOf(f)
		}
	}
	if hasScratch := o.takeLast("--read-only-tmpfs") != "false"; r.isPodman && hasScratch && lastOf(o["--read-only"]) == "true" {
		for _, dir := range []string{"/run", "/tmp", "/var/tmp"} {
			mounts[dir] = cmp.Or(mounts[dir], r.tmpfs(map[string]string{}))
		}
	}
	for target, mount := range mounts {
		r.add("mount at "+target, mount)
	}
}

// tmpfs spells out the defaults, which differ between podman and Docker.
func (r reader) tmpfs(f map[string]string, user ...string) string {
	if r.isPodman {
		f["exec"], f["tmpcopyup"] = strconv.FormatBool(f["noexec"] == ""), strconv.FormatBool(f["notmpcopyup"] == "")
	}
	if f["U"] != "" && f["U"] != "false" {
		f["uid"], f["gid"], _ = strings.Cut(lastOf(user), ":")
	}
	for _, key := range []string{"noexec", "notmpcopyup", "U"} {
		delete(f, key)
	}
	return "tmpfs " + textOf(f)
}

func (r reader) networks(o meaning) {
	aliases, hasOwnHosts := o.take("--network-alias"), true
	for i, value := range o.take("--network") {
		name, options, _ := strings.Cut(value, ":")
		if long, isLong := strings.CutPrefix(value, "name="); isLong {
			name, options, _ = strings.Cut(long, ",")
		}
		if name == "podman" && r.isPodman {
			name = "bridge"
		}
		hasOwnHosts = hasOwnHosts && name != "none" && name != "container"
		options = strings.NewReplacer("mac-address=", "mac=", "driver-opt=com.docker.network.endpoint.ifname=", "interface_name=").Replace(options)
		hasDNS := !slices.Contains([]string{"bridge", "host", "none", "container"}, name)
		if len(aliases) > 0 && hasDNS && (r.isPodman || i == 0) {
			options += ",alias=" + strings.Join(aliases, ",alias=")
		}
		r.add("networks", name, strings.Trim(options, ","))
	}
	for _, value := range o.take("--add-host") {
		names, address, _ := strings.Cut(value, ":")
		if !r.isPodman {
			r.add("host "+names, address)
			continue
		}
		for name := range strings.SplitSeq(names, ";") {
			r.add("host "+name, address)
		}
	}
	for _, name := range []string{"host host.containers.internal", "host host.docker.internal"} {
		if r.isPodman && hasOwnHosts && r.meaning[name] == nil {
			r.add(name, "host-gateway")
		}
	}
}
