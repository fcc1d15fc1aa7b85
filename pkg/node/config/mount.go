package config

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/coreos/go-systemd/v22/unit"
)

// mountUnits expands Butane's with_mount_unit. What the config says about the unit itself wins.
func (l *loader) mountUnits(root *node) {
	for _, f := range l.Items(root.Get("storage").Get("filesystems")) {
		with := f.Take("with_mount_unit")
		if !l.Bool(with) {
			continue
		}
		device, path, format := f.Get("device").Value(), f.Get("path").Value(), f.Get("format").Value()
		options := []string{"defaults"}
		for _, option := range l.Items(f.Get("mount_options")) {
			options = append(options, option.Text)
		}
		list := strings.Join(options, ",")
		lacksPath := path == "" && format != "swap"
		unsafe := strings.ContainsFunc(device+path+list, func(r rune) bool { return unicode.IsControl(r) || r == '\\' })
		if device == "" || lacksPath || unsafe {
			l.Errorf(with.At, "needs device and path, without control characters or backslashes")
			continue
		}
		name, text := unit.UnitNamePathEscape(device)+".swap", fmt.Sprintf("[Swap]\nWhat=%s\nOptions=%s\n\n[Install]\nWantedBy=swap.target\n", device, list)
		if format != "swap" {
			// Wanted, not required: a node that has lost a data disk stays reachable.
			name, text = unit.UnitNamePathEscape(path)+".mount", fmt.Sprintf("[Mount]\nWhat=%s\nWhere=%s\nType=%s\nOptions=%s\n\n[Install]\nWantedBy=local-fs.target\n", device, path, format, list)
		}
		u := findOrAdd(root, "systemd.units", "name", with.NewScalar(name))
		if u.Get("contents") == nil && u.Get("contents_local") == nil {
			u.Set("contents", with.NewScalar("[Unit]\nJobTimeoutSec=5min\n\n"+strings.ReplaceAll(text, "%", "%%")))
		}
		if u.Get("enabled") == nil {
			u.Set("enabled", with)
		}
	}
}
