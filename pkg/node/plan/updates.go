package plan

import (
	"cmp"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/change"
)

const updateDropIn = "/etc/corebox/update.conf.d/50-config.conf"

// updateSettings are keys of corebox's update.conf.
type updateSettings map[string]string

// isUpdater reports whether a unit belongs to the updater of CoreOS or a descendant.
func isUpdater(unit string) bool {
	return unit == "locksmithd.service" || unit == "update-engine.service" || unit == "zincati.service"
}

// updates translates the settings of update-engine, locksmith and Zincati.
func (p *planner) updates() {
	s, origin := updateSettings{}, p.config.At("")
	var zincati []assignment
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		at, e := p.origin[name], p.wanted[name]
		switch {
		case name == "/etc/coreos/update.conf", name == "/etc/flatcar/update.conf":
			p.locksmith(s, assignments(at, e))
		case path.Dir(name) == "/etc/zincati/config.d": // whatever it is called: "off" must not get lost
			zincati = append(zincati, assignments(at, e)...)
		default:
			continue
		}
		origin = at
	}
	p.zincati(s, zincati)
	for unit, key := range map[string]string{"locksmithd.service": "REBOOT_STRATEGY", "update-engine.service": "UPDATES", "zincati.service": "UPDATES"} {
		if isMask(p.lookup(origin, unitDir+unit)) {
			s[key] = "off"
		}
		for _, u := range p.config.Systemd.Units {
			if u.Name == unit && !valueOr(u.Enabled, true) {
				s[key] = "off"
			}
		}
	}
	text := "# Translated from the CoreOS update settings in this node's config.\n"
	for _, key := range slices.Sorted(maps.Keys(s)) {
		text += key + "=" + strconv.Quote(s[key]) + "\n"
	}
	if len(s) > 0 {
		p.write(origin, updateDropIn, change.NewFile(0o644, text))
	}
}

// An assignment is KEY=value. In TOML the key includes the table, and the start of an array
// element is an assignment without a value.
type assignment struct {
	at         position
	key, value string
}

// assignments reads an environment file, or the plain TOML that Zincati's settings need.
// Any other syntax comes out as an unknown key, which callers refuse.
func assignments(at position, e change.Entry) []assignment {
	text := regexp.MustCompile(`(?m)(^|\s)#.*`).ReplaceAllString(string(e.Data), "")
	text = regexp.MustCompile(`=\s*\[[^]]*]`).ReplaceAllStringFunc(text, func(array string) string {
		return strings.TrimSuffix(regexp.MustCompile(`[\s"'\[\]]`).ReplaceAllString(array, ""), ",")
	})
	var list []assignment
	table := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			table = strings.Trim(line, "[] ") + "."
			if strings.HasPrefix(line, "[[") {
				list = append(list, assignment{at, table, ""})
			}
		} else if key, value, _ := strings.Cut(line, "="); line != "" {
			list = append(list, assignment{at, table + strings.TrimSpace(key), strings.Trim(value, " \t\"'")})
		}
	}
	return list
}

// choose translates a value by a table.
func (p *planner) choose(a assignment, table map[string]string) string {
	if table[a.value] == "" {
		p.Errorf(a.at, "%s: %q is not one of %s", a.key, a.value, strings.Join(slices.Sorted(maps.Keys(table)), ", "))
	}
	return table[a.value]
}

func (p *planner) locksmith(s updateSettings, list []assignment) {
	var start, length, group string
	var alias assignment
	for _, a := range list {
		switch strings.Replace(a.key, "LOCKSMITHD_REBOOT", "REBOOT", 1) {
		case "REBOOT_STRATEGY":
			s["REBOOT_STRATEGY"] = p.choose(a, map[string]string{"reboot": "immediate", "etcd-lock": "lock", "best-effort": "auto", "off": "off", "false": "off"})
		case "REBOOT_WINDOW_START":
			start = a.value
		case "REBOOT_WINDOW_LENGTH":
			length = a.value
		case "LOCKSMITHD_GROUP":
			s["LOCK_GROUP"] = a.value
		case "MACHINE_ALIAS":
			alias = a
		case "GROUP":
			group = a.value
		case "SERVER":
			u, err := url.Parse(a.value)
			if err == nil && slices.Contains([]string{"public.update.flatcar-linux.net", "public.update.core-os.net"}, u.Host) {
				p.Errorf(a.at, "SERVER: %s serves another system; remove the setting", u.Host)
			} else if a.value == "disabled" {
				s["UPDATES"] = "off"
			} else {
				s["OMAHA_URL"] = a.value
			}
		default:
			p.Errorf(a.at, "not supported: the update setting %s; use /etc/corebox/update.conf", a.key)
		}
	}
	if group != "" && s["OMAHA_URL"] != "" {
		s["OMAHA_GROUP"] = group
	} else if group != "" {
		s["CHANNEL"] = group
	}
	if alias.value != "" && s["OMAHA_URL"] != "" {
		s["OMAHA_ALIAS"] = alias.value
	} else if alias.value != "" {
		p.Warnf(alias.at, "MACHINE_ALIAS has no effect without SERVER: only an Omaha server is told the alias")
	}
	if start+length != "" {
		s["REBOOT_WINDOW"] = start + " " + length
		if s["REBOOT_STRATEGY"] == "immediate" {
			s["REBOOT_STRATEGY"] = "window"
		}
	}
}

func (p *planner) zincati(s updateSettings, list []assignment) {
	const window = "updates.periodic.window."
	var windows []map[string]string
	zone := ""
	for _, a := range list {
		switch a.key {
		case "updates.enabled":
			s["UPDATES"] = p.choose(a, map[string]string{"true": "on", "false": "off"})
		case "updates.strategy":
			s["REBOOT_STRATEGY"] = p.choose(a, map[string]string{"immediate": "immediate", "periodic": "window", "fleet_lock": "fleetlock"})
		case "updates.fleet_lock.base_url":
			s["FLEETLOCK_URL"] = a.value
		case "identity.group":
			s["LOCK_GROUP"] = a.value
		case "identity.rollout_wariness":
			wariness, err := strconv.ParseFloat(a.value, 64)
			s["WAVE_POSITION"] = strconv.FormatFloat(100*wariness, 'g', 6, 64)
			if err != nil {
				p.Errorf(a.at, "%s: expected a number from 0 to 1", a.key)
			}
		case "updates.periodic.time_zone":
			zone = a.value
		case window, window + "days", window + "start_time", window + "length_minutes":
			if a.key == window || windows == nil {
				windows = append(windows, map[string]string{})
			}
			windows[len(windows)-1][strings.TrimPrefix(a.key, window)] = a.value
		default:
			p.Errorf(a.at, "not supported: the Zincati setting %s; use /etc/corebox/update.conf", a.key)
		}
	}
	if windows == nil {
		return
	}
	texts := lists.Map(windows, func(w map[string]string) string {
		return w["days"] + " " + w["start_time"] + " " + w["length_minutes"] + "m"
	})
	s["REBOOT_WINDOW"] = strings.Join(texts, "; ")
	_, local, _ := strings.Cut(string(p.lookup(list[0].at, "/etc/localtime").Data), "zoneinfo/")
	zone, local = cmp.Or(zone, "UTC"), cmp.Or(strings.TrimPrefix(local, "Etc/"), "UTC")
	if zone != "localtime" && zone != local {
		p.Errorf(list[0].at, `reboot windows are in the node's time zone, %s, not %s; set updates.periodic.time_zone = "localtime"`, local, zone)
	}
}
