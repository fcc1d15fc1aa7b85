package plan

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// movedMounts holds the mounts whose Where= goes through a link, such as /srv/data. systemd
// refuses those, so the plan renames their units after the real directory.
type movedMounts struct {
	units  map[string]string // srv-data.mount: var-srv-data.mount
	points map[string]string // /srv/data: /var/srv/data
}

// followMountLinks renames such units, and rewrites the config's references to them.
func (p *planner) followMountLinks() {
	moved := p.findMovedMounts()
	if len(moved.units) == 0 {
		return
	}
	c := *p.config
	p.config = &c
	c.Systemd.Units = slices.Clone(c.Systemd.Units)
	for i := range c.Systemd.Units {
		u := &c.Systemd.Units[i]
		u.Name = moved.unit(u.Name)
		u.Contents = moved.rewriteOptional(u.Contents)
		u.Dropins = slices.Clone(u.Dropins)
		for j := range u.Dropins {
			u.Dropins[j].Contents = moved.rewriteOptional(u.Dropins[j].Contents)
		}
	}
	c.Contents = maps.Clone(c.Contents)
	for name, text := range c.Contents {
		if strings.HasPrefix(name, unitDir) || strings.HasPrefix(name, quadletDir) {
			c.Contents[name] = []byte(moved.rewrite(string(text)))
		}
	}
}

func (p *planner) findMovedMounts() movedMounts {
	moved := movedMounts{map[string]string{}, map[string]string{}}
	for _, u := range p.config.Systemd.Units {
		if !isMountUnit(u.Name) {
			continue
		}
		where := mountSettings(change.NewFile(0, valueOr(u.Contents, "")))["Where"]
		real, ok := p.resolveQuietly(where, true)
		if ok && real != where && where != dockerRoot && u.Name == mountUnitName(where, path.Ext(u.Name)) {
			moved.units[u.Name] = mountUnitName(real, path.Ext(u.Name))
			moved.points[where] = real
		}
	}
	return moved
}

func (m movedMounts) unit(name string) string {
	return cmp.Or(m.units[name], name)
}

// path returns the real path of one that is on a moved mount.
func (m movedMounts) path(name string) string {
	for dir := path.Clean(name); len(dir) > 1; dir = path.Dir(dir) {
		if real, ok := m.points[dir]; ok {
			return real + strings.TrimPrefix(path.Clean(name), dir)
		}
	}
	return name
}

func (m movedMounts) rewriteOptional(text *string) *string {
	if text == nil {
		return nil
	}
	return new(m.rewrite(*text))
}

// rewrite changes the lines of a unit file that refer to a moved mount, and no others.
func (m movedMounts) rewrite(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(line, "=")
		words := strings.Fields(value)
		replaced := slices.Clone(words)
		for i, word := range words {
			switch strings.TrimSpace(key) {
			case "Where", "RequiresMountsFor", "WantsMountsFor":
				replaced[i] = m.path(word)
			case "After", "Before", "Requires", "Requisite", "Wants", "BindsTo", "PartOf", "Upholds", "Conflicts", "WantedBy", "RequiredBy", "Also", "Unit":
				replaced[i] = m.unit(word)
			}
		}
		if !slices.Equal(words, replaced) {
			line = key + "=" + strings.Join(replaced, " ") + "\n"
		}
		out.WriteString(line)
	}
	return out.String()
}

func isMountUnit(name string) bool {
	return path.Ext(name) == ".mount" || path.Ext(name) == ".automount"
}

func mountUnitName(where, suffix string) string { return unit.UnitNamePathEscape(where) + suffix }
