package quadlet

import (
	"encoding/csv"
	slashpath "path"
	"slices"
	"strconv"
	"strings"
)

func (d *draft) mounts() {
	for _, l := range d.each("Volume") {
		if source, rest, hasSource := strings.Cut(l.value, ":"); hasSource {
			l.value = strings.TrimPrefix(d.source(l, source, "volume")+":"+rest, ":")
		}
		d.option("--volume", l.value)
	}
	for _, l := range d.arguments("Mount") {
		d.mount(l)
	}
	for _, l := range d.each("Tmpfs") {
		d.tmpfs(l)
	}
}

// source resolves what is mounted: a path, a name, or a file of one of some kinds.
func (d *draft) source(l line, name string, kinds ...string) string {
	if strings.HasPrefix(name, ".") {
		name = d.beside(name)
	}
	if strings.HasSuffix(name, "/podman/podman.sock") { // also below %t, or a user's directory
		d.warn(l, "there is no %s: the engine's socket is /run/docker.sock, and has Docker's API", name)
	}
	if !slashpath.IsAbs(name) {
		return d.object(l, name, kinds...)
	}
	d.awaitMount(name)
	return name
}

// awaitMount has the service wait for the file system of a volume that is a directory of the host.
func (d *draft) awaitMount(source string) {
	if isAbsolute(source) {
		d.directories = append(d.directories, source)
	}
}

// mount translates podman's --mount.
func (d *draft) mount(l line) {
	fields, err := csv.NewReader(strings.NewReader(l.value)).Read()
	if err != nil {
		d.fail(l, "cannot read the mount %s: %w", l.value, err)
		return
	}
	kind := "volume"
	for _, field := range fields {
		if value, isType := strings.CutPrefix(field, "type="); isType {
			kind = value
		}
	}
	switch kind {
	case "tmpfs":
		d.tmpfsMount(l, fields)
	case "bind", "volume", "image":
		translated := []string{"type=" + kind}
		for _, field := range fields {
			translated = append(translated, d.mountField(l, kind, field)...)
		}
		d.option("--mount", joinCSV(translated))
	default:
		d.fail(l, "%s=%s is not supported: the types are bind, volume, tmpfs and image", l.key, l.value)
	}
}

// mountField returns what Docker calls a field of a mount, which may be nothing.
func (d *draft) mountField(l line, kind, field string) []string {
	key, value, hasValue := strings.Cut(field, "=")
	isOff := hasValue && isFalse(value)
	switch key {
	case "type", "relabel", "z", "Z": // there is no SELinux
		return nil
	case "src", "source":
		return []string{"source=" + d.source(l, value, "volume", "image")}
	case "dst", "dest", "destination", "target":
		return []string{"target=" + value}
	case "ro", "readonly":
		return []string{"readonly=" + strconv.FormatBool(!isOff)}
	case "rw", "readwrite":
		if kind != "image" || isOff {
			return []string{"readonly=" + strconv.FormatBool(isOff)}
		}
	case "subpath":
		return []string{kind + "-subpath=" + value}
	case "bind-nonrecursive":
		return []string{"bind-recursive=disabled"}
	case "shared", "slave", "private", "rshared", "rslave", "rprivate":
		return []string{"bind-propagation=" + key}
	case "U", "chown":
		if isOff {
			return nil
		}
	default:
		if key == "consistency" || strings.HasPrefix(key, kind+"-") || isExpanded(key) { // Docker's own
			return []string{field}
		}
	}
	d.fail(l, "the option %s of a mount is not supported: use source, target, ro, subpath or bind-propagation", field)
	return nil
}

func joinCSV(fields []string) string {
	var out strings.Builder
	_ = csv.NewWriter(&out).WriteAll([][]string{fields}) // a Builder takes all
	return strings.TrimSuffix(out.String(), "\n")
}

// tmpfsMount turns the fields of a mount into Tmpfs=, because only box's --tmpfs can copy files up.
func (d *draft) tmpfsMount(l line, fields []string) {
	var target string
	var options []string
	for _, field := range fields {
		switch key, value, hasValue := strings.Cut(field, "="); key {
		case "type":
		case "dst", "dest", "destination", "target":
			target = value
		case "tmpfs-size", "tmpfs-mode":
			options = append(options, strings.TrimPrefix(field, "tmpfs-"))
		case "ro", "readonly", "U", "chown":
			if !hasValue || !isFalse(value) {
				options = append(options, strings.NewReplacer("readonly", "ro", "chown", "U").Replace(key))
			}
		default:
			options = append(options, field)
		}
	}
	l.value = target + ":" + strings.Join(options, ",")
	d.tmpfs(l)
}

// tmpfs adds one with podman's defaults: it starts with the image's files, and programs can run from it.
func (d *draft) tmpfs(l line) {
	target, given, _ := strings.Cut(l.value, ":")
	if !isAbsolute(target) && !isExpanded(target) {
		d.fail(l, "a tmpfs needs an absolute path in the container, found %q", target)
	}
	var options []string
	copies, executes := true, true
	for option := range strings.SplitSeq(given, ",") {
		switch key, value, _ := strings.Cut(option, "="); key {
		case "":
		case "tmpcopyup", "notmpcopyup":
			copies = key == "tmpcopyup"
		case "exec", "noexec":
			executes = key == "exec"
		case "U":
			options = append(options, d.owner(l)...)
		case "size": // the kernel reads 64m, and not 64mb
			options = append(options, "size="+strings.TrimRight(value, "iIbB"))
		default:
			options = append(options, option)
		}
	}
	if executes {
		options = append(options, "exec")
	}
	if copies {
		options = append(options, "tmpcopyup")
	}
	d.option("--tmpfs", strings.TrimSuffix(target+":"+strings.Join(options, ","), ":"))
}

// owner returns the options that give a tmpfs to the container's user.
func (d *draft) owner(l line) []string {
	user, group, hasGroup := strings.Cut(d.value("User"), ":")
	if !hasGroup {
		group = d.value("Group")
	}
	if !isID(user) || !isID(group) {
		d.fail(l, "the option U of a tmpfs needs numbers in User= and Group=; or use mode=1777")
	}
	return []string{"uid=" + user, "gid=" + group}
}

func isID(text string) bool {
	_, err := strconv.ParseUint(text, 10, 32)
	return err == nil
}

// scratch gives a container that is read-only the directories to write in that podman would.
func (d *draft) scratch() {
	isWanted, readOnly := d.unlessNo(d.section, "ReadOnlyTmpfs"), d.given("--read-only")
	if !isWanted || len(readOnly) == 0 || readOnly[len(readOnly)-1] == "false" {
		return
	}
	var targets []string
	for _, volume := range d.given("--volume", "-v") {
		parts := strings.Split(volume, ":")
		targets = append(targets, parts[min(1, len(parts)-1)])
	}
	for _, tmpfs := range d.given("--tmpfs") {
		target, _, _ := strings.Cut(tmpfs, ":")
		targets = append(targets, target)
	}
	for field := range strings.SplitSeq(strings.Join(d.given("--mount"), ","), ",") {
		if target, isTarget := strings.CutPrefix(field, "target="); isTarget {
			targets = append(targets, target)
		}
	}
	for _, dir := range []string{"/run", "/tmp", "/var/tmp"} {
		if !slices.ContainsFunc(targets, func(target string) bool { return slashpath.Clean(target) == dir }) {
			d.tmpfs(line{value: dir})
		}
	}
}
