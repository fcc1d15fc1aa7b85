package unitset

import (
	"path"
	"slices"
	"strings"

	systemd "github.com/coreos/go-systemd/v22/unit"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// This file finds the paths whose mounts systemd makes a unit depend on. The manual page of each kind of unit, and
// systemd.exec(5), list them under "Automatic Dependencies".

// paths returns the absolute paths that a unit needs.
func (u *Unit) paths() (all []string) {
	for _, s := range u.settings {
		if s.Section == "Unit" && (s.Key == "RequiresMountsFor" || s.Key == "WantsMountsFor") {
			all = append(all, systemdconf.Unquoted(s.Value)...)
		}
	}
	switch path.Ext(u.Name) {
	case ".service":
		all = append(all, u.execPaths("Service")...)
	case ".socket":
		all = append(all, u.execPaths("Socket")...)
		all = append(all, u.listOf("Socket", "ListenStream", "ListenDatagram", "ListenSequentialPacket", "ListenFIFO", "ListenSpecial", "ListenUSBFunction")...)
	case ".path":
		all = append(all, u.listOf("Path", "PathExists", "PathExistsGlob", "PathChanged", "PathModified", "DirectoryNotEmpty")...)
	case ".mount":
		all = append(all, u.execPaths("Mount")...)
		all = append(all, "%f/..", u.settings.Last("Mount", "What")) // its name says where it is mounted
	case ".automount":
		all = append(all, "%f/..")
	case ".swap":
		all = append(all, u.execPaths("Swap")...)
		all = append(all, "%f")
	case ".timer":
		if u.isSet("Timer", "Persistent") {
			all = append(all, "%S/systemd/timers")
		}
	}
	all = lists.Map(all, func(name string) string { return expandPath(name, u.Name) })
	return lists.Filter(all, path.IsAbs)
}

// execPaths returns the paths of the environment in which a unit runs its commands.
func (u *Unit) execPaths(section string) (all []string) {
	for _, key := range []string{"WorkingDirectory", "RootDirectory", "RootImage"} {
		all = append(all, strings.TrimPrefix(u.settings.Last(section, key), "-"))
	}
	for _, kind := range []struct{ key, parent string }{
		{"RuntimeDirectory", "%t"}, {"StateDirectory", "%S"}, {"CacheDirectory", "%C"}, {"LogsDirectory", "%L"}, {"ConfigurationDirectory", "%E"},
	} {
		for _, word := range lists.FlatMap(u.settings.Values(section, kind.key), systemdconf.Unquoted) {
			dir, _, _ := strings.Cut(word, ":") // a link and options may follow
			all = append(all, kind.parent+"/"+dir)
		}
	}
	if u.isSet(section, "PrivateTmp") {
		all = append(all, "%T", "%V")
	}
	return all
}

// listOf returns the values of keys that add to one list. An empty value of any of them resets that.
func (u *Unit) listOf(section string, keys ...string) (values []string) {
	for _, s := range u.settings {
		switch {
		case s.Section != section || !slices.Contains(keys, s.Key):
		case s.Value == "":
			values = nil
		default:
			values = append(values, s.Value)
		}
	}
	return values
}

// expandPath is expand with the specifiers that only a path can have: the system's directories, and the unescaped parts of the name.
func expandPath(text, name string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	prefix, instance, _ := splitName(name)
	named := prefix
	if instance != "" {
		named = instance
	}
	unescaped := func(specifier string) string { return systemd.UnitNameUnescape(expand(specifier, name)) }
	return strings.NewReplacer(append(nameSpecifiers(name),
		"%I", unescaped("%i"), "%P", unescaped("%p"), "%J", unescaped("%j"), "%f", systemd.UnitNamePathUnescape(named),
		"%t", "/run", "%S", "/var/lib", "%C", "/var/cache", "%L", "/var/log", "%E", "/etc", "%D", "/usr/share", "%T", "/tmp", "%V", "/var/tmp",
		"%h", "/root", "%u", "root", "%g", "root", "%U", "0", "%G", "0",
	)...).Replace(text)
}
