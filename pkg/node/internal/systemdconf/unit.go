package systemdconf

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// SectionsOf returns the sections that a unit may have, by the suffix of its name.
func SectionsOf(unit string) []string {
	sections := []string{"Unit", "Install"}
	if kind := strings.TrimPrefix(path.Ext(unit), "."); kind != "" {
		sections = append(sections, strings.ToUpper(kind[:1])+kind[1:])
	}
	return sections
}

// Unloadable says why systemd refuses to load a unit with all of its drop-ins, or returns "".
func Unloadable(unit string, all Settings) string {
	switch path.Ext(unit) {
	case ".service":
		return unloadableService(all)
	case ".timer":
		return unless(all.hasKeyLike("Timer", "On"), "it has no OnCalendar=, OnBootSec= or other trigger")
	case ".socket":
		return unless(all.hasKeyLike("Socket", "Listen"), "it has no ListenStream= or other address")
	case ".mount":
		return unless(all.Last("Mount", "What") != "", "it has no What=")
	}
	return ""
}

func (list Settings) hasKeyLike(section, prefix string) bool {
	return slices.ContainsFunc(list, func(s Setting) bool {
		return s.Section == section && strings.HasPrefix(s.Key, prefix) && s.Value != ""
	})
}

func unloadableService(all Settings) string {
	starts, kind := len(all.Values("Service", "ExecStart")), all.Last("Service", "Type")
	onlyStops := all.Last("Service", "ExecStop") != "" || all.Last("Unit", "SuccessAction") != ""
	impliesOneshot := kind == "" && starts == 0
	isOneshot := kind == "oneshot" || impliesOneshot
	mayLackStart := onlyStops && isOneshot
	switch {
	case starts == 0 && !mayLackStart:
		return "it has no ExecStart="
	case starts > 1 && !isOneshot:
		return "it has more than one ExecStart=; use Type=oneshot or, in a drop-in, put an empty ExecStart= first"
	case isOneshot && isAmong(all.Last("Service", "Restart"), "always on-success"):
		return "Type=oneshot allows neither Restart=always nor Restart=on-success"
	}
	return ""
}

// Cycle returns the unit with which a service forms an ordering cycle, or "". By default a
// service starts after basic.target, and so after all that comes before that.
func Cycle(unit string, all Settings) string {
	const early = `basic.target sysinit.target local-fs.target local-fs-pre.target swap.target sockets.target paths.target
		systemd-sysctl.service systemd-modules-load.service systemd-tmpfiles-setup.service systemd-udevd.service`
	if path.Ext(unit) != ".service" || IsNo(all.Last("Unit", "DefaultDependencies")) {
		return ""
	}
	return lists.First(all.Words("Unit", "Before"), func(later string) bool { return isAmong(later, early) })
}
