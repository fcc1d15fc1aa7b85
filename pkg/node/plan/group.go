package plan

import (
	"maps"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// forGroup adapts the plan of a group's config, which shares its nodes with other configs
// and has to leave them as it found them.
func (p *planner) forGroup() {
	if s := p.config.Storage; len(s.Disks)+len(s.Raid)+len(s.Luks)+len(s.Filesystems) > 0 || p.config.Encryption != nil || p.config.Mirror != nil {
		p.Errorf(p.config.At("storage"), "a group cannot set up disks or filesystems; use the node's first-boot config")
	}
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		at, e := p.origin[name], p.wanted[name]
		old, owned := p.record.Original[name]
		canAppend := e.Kind == change.File && slices.Contains([]change.Kind{change.File, change.Absent}, old.Kind)
		switch {
		case name == "/var/lib/corebox/runcmd":
			p.Errorf(at, "runcmd and scripts run only at the first boot, so a group cannot have them; use a unit with Type=oneshot")
		case name == "/etc/hostname":
			p.Warnf(at, "every node of the group gets this host name")
		case name == updateDropIn:
			p.disown(name)
			p.write(at, path.Dir(name)+"/60-group-"+p.Group+".conf", e)
		case owned && path.Dir(name) == KeysDir && canAppend && !p.replacesKeys(name):
			p.disown(name)
			p.noteFoundKeys(name)
			p.record.Appended[name] = e.Data
			if p.creates(at, name) {
				p.record.Created = append(p.record.Created, name)
			}
			e.Data = slices.Concat(old.Data, e.Data)
			p.set(at, name, e)
		case !owned && e.Kind == change.File && p.creates(at, name):
			p.record.Created = append(p.record.Created, name)
		}
	}
}

// creates reports whether a file exists only because groups append to it or list it.
func (p *planner) creates(at position, name string) bool {
	return p.actual(at, name).Kind == change.Absent || slices.Contains(p.Applied.Created, name) ||
		slices.ContainsFunc(p.Others, func(l Layer) bool { return slices.Contains(l.Record.Created, name) })
}

// disown takes back own.
func (p *planner) disown(name string) {
	p.wanted[name] = p.record.Original[name]
	delete(p.record.Original, name)
	delete(p.origin, name)
}
