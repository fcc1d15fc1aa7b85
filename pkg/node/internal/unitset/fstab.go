package unitset

import (
	"path"
	"slices"
	"strings"

	systemd "github.com/coreos/go-systemd/v22/unit"
)

// This file follows systemd-fstab-generator(8).

const fstab = "/etc/fstab"

// IsAPIMount reports whether systemd mounts a directory by itself, and makes no unit of a line of fstab for it.
func IsAPIMount(dir string) bool {
	const dirs = `/proc /proc/sys /sys /dev /dev/shm /dev/pts /run /sys/fs/cgroup /sys/fs/bpf /sys/fs/pstore /sys/kernel/security /sys/firmware/efi/efivars`
	return slices.Contains(strings.Fields(dirs), path.Clean(dir))
}

func (s *Set) generateFstab() {
	text, _ := s.tree.ReadFile(fstab) // most nodes have none
	for line := range strings.Lines(string(text)) {
		fields := append(strings.Fields(line), "auto", "defaults")
		if len(fields) < 4 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		what, where, kind, options := devicePath(fields[0]), strings.ReplaceAll(fields[1], `\040`, " "), fields[2], fields[3]
		switch {
		case kind == "swap":
			name := systemd.UnitNamePathEscape(what) + ".swap"
			s.addFromFstab(name, "[Swap]\nWhat="+what+"\nOptions="+options)
			s.enableFromFstab(name, "swap.target", options)
		case path.IsAbs(where) && !IsAPIMount(where):
			s.generateMount(what, s.tree.resolve(where), kind, options)
		}
	}
}

// devicePath returns the link that udev makes for a tag such as LABEL=data, and any other source as it is.
func devicePath(source string) string {
	source = strings.ReplaceAll(source, `\040`, " ")
	tag, value, _ := strings.Cut(source, "=")
	if !slices.Contains([]string{"LABEL", "UUID", "PARTLABEL", "PARTUUID"}, tag) {
		return source
	}
	return "/dev/disk/by-" + strings.ToLower(tag) + "/" + strings.NewReplacer(" ", `\x20`, "/", `\x2f`).Replace(strings.Trim(value, `"'`))
}

func (s *Set) generateMount(what, where, kind, options string) {
	stem := systemd.UnitNamePathEscape(where)
	s.addFromFstab(stem+".mount", "[Mount]\nWhat="+what+"\nWhere="+where+"\nType="+kind+"\nOptions="+options)
	if !slices.Contains(strings.Split(options, ","), "x-systemd.automount") {
		s.enableFromFstab(stem+".mount", "local-fs.target", options)
		return
	}
	s.addFromFstab(stem+".automount", "[Automount]\nWhere="+where)
	s.addLink("local-fs.target.wants", stem+".automount", link{file: fstab})
}

func (s *Set) addFromFstab(name, text string) {
	s.addFragment(name, fragment{text, []string{fstab}, true})
}

// enableFromFstab has a target pull a unit in, unless its options name other units for that, or none.
func (s *Set) enableFromFstab(name, target, options string) {
	isAuto := true
	for option := range strings.SplitSeq(options, ",") {
		switch key, unit, _ := strings.Cut(option, "="); key {
		case "x-systemd.wanted-by":
			s.addLink(unit+".wants", name, link{file: fstab})
		case "x-systemd.required-by":
			s.addLink(unit+".requires", name, link{file: fstab})
		case "noauto":
		default:
			continue
		}
		isAuto = false
	}
	if isAuto {
		s.addLink(target+".wants", name, link{file: fstab})
	}
}
