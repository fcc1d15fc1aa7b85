package plan

import (
	"bytes"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// A Layer is one of a node's configs: its own, or that of a group. Each is planned as if it
// were alone, so a change to one neither reads nor resets another. Two layers may own a
// path if they agree on it, and any number may append to a file.
type Layer struct {
	Group  string // "" for the node's own config
	Record Record
}

func (l Layer) String() string {
	if l.Group == "" {
		return "the node's own config"
	}
	return "group " + l.Group
}

// owner returns a layer that has replaced what was at a path.
func owner(layers []Layer, path string) (Layer, bool) {
	for _, l := range layers {
		if _, owns := l.Record.Original[path]; owns {
			return l, true
		}
	}
	return Layer{}, false
}

func cutParts(e change.Entry, layers []Layer, path string) change.Entry {
	for _, l := range layers {
		e, _ = cut(e, l.Record.Appended[path])
	}
	return e
}

// without is a System as it would be without the files of some layers. Their links stay,
// so that paths lead where they really do, except those that enable or mask units.
type without struct {
	System
	layers []Layer
}

func (w without) Lookup(path string) (change.Entry, error) {
	e, err := w.System.Lookup(path)
	if l, owned := owner(w.layers, path); owned && (e.Kind != change.Symlink || within(path, "/etc/systemd/system")) {
		return l.Record.Original[path], err
	}
	return cutParts(e, w.layers, path), err
}

// withOthers turns a change that was planned without the other layers into one for the real
// node. result is what the path will read back as.
func (p *planner) withOthers(at position, c change.Change, result change.Entry) (_ change.Change, needed bool) {
	needed = !c.Old.Equal(result)
	if len(p.Others) == 0 {
		return c, needed
	}
	alone := c.Old
	c.Old, _ = p.whole.Lookup(c.Path) // p.actual has reported the error
	_, set := p.origin[c.Path]
	_, owns := p.record.Original[c.Path]
	if other, taken := owner(p.Others, c.Path); taken {
		switch {
		case !owns:
			return p.appendToOther(at, c, alone, other)
		case other.Record.Written[c.Path] != result.Fingerprint():
			p.conflict(at, c.Path, other)
		}
		p.record.Original[c.Path] = other.Record.Original[c.Path]
		needed = !cutParts(c.Old, p.Others, c.Path).Equal(result)
	}
	for _, other := range p.Others {
		part := other.Record.Appended[c.Path]
		sum, written := other.Record.Written[c.Path]
		created := slices.Contains(other.Record.Created, c.Path)
		if owns && created && len(p.record.Original[c.Path].Data) == 0 {
			p.record.Original[c.Path] = change.Entry{}
		}
		switch {
		case !needed:
		case len(part) > 0 && c.New.Kind == change.File:
			c.New.Data = slices.Concat(c.New.Data, part)
		case (created || len(part) > 0) && !set && c.New.Kind == change.Absent && c.Old.Kind == change.File:
			c.New = c.Old
			c.New.Data = part
		case set && written && c.New.Kind != change.File && sum != result.Fingerprint():
			p.conflict(at, c.Path, other)
		}
	}
	return c, needed && !c.Old.Equal(c.New)
}

// appendToOther handles a path that only another layer owns. All that this one can do there
// is to add and remove its appended part.
func (p *planner) appendToOther(at position, c change.Change, alone change.Entry, other Layer) (change.Change, bool) {
	before, part := p.Applied.Appended[c.Path], p.record.Appended[c.Path]
	_, set := p.origin[c.Path]
	if alone.Kind == change.Absent {
		alone = change.NewFile(0o644, "")
	}
	switch {
	case !set && c.New.Kind != change.Directory: // dropped from this config
	case c.Old.Kind != change.File || c.New.String() != alone.String() && c.New.String() != c.Old.String(),
		len(part) == 0 && !bytes.Equal(c.New.Data, alone.Data):
		p.conflict(at, c.Path, other)
	}
	if bytes.Equal(before, part) && bytes.Contains(c.Old.Data, part) {
		return c, false
	}
	c.New, _ = cut(c.Old, before)
	c.New.Data = slices.Concat(c.New.Data, part)
	return c, !c.Old.Equal(c.New)
}

// shareUnits refuses to enable a unit that another layer disables or masks, and the reverse.
// Paths do not show that: asking for what the image has anyway writes nothing.
func (p *planner) shareUnits() {
	p.record.Enabled = map[string]bool{}
	for i, u := range p.config.Systemd.Units {
		if at := p.entry("systemd.units", i)("name"); !p.FailedAt(at) && (u.Enabled != nil || isTrue(u.Mask)) {
			name, on := p.canonical(at, u.Name), isTrue(u.Enabled) && !isTrue(u.Mask)
			p.record.Enabled[name] = on
			for _, other := range p.Others {
				if theirs, set := other.Record.Enabled[name]; set && theirs != on {
					p.conflict(at, "the enablement of "+name, other)
				}
			}
		}
	}
}

func (p *planner) conflict(at position, what string, other Layer) {
	p.Errorf(at, "conflict: %s sets %s differently", other, what)
}

// Intact reports, for each path that layers have set, whether it is as one of them left it.
func Intact(system System, layers []Layer) map[string]bool {
	intact := map[string]bool{}
	for i, l := range layers {
		others := slices.Delete(slices.Clone(layers), i, i+1)
		for path, sum := range l.Record.Written {
			e, err := system.Lookup(path)
			intact[path] = intact[path] || err == nil && cutParts(e, others, path).Fingerprint() == sum
		}
	}
	return intact
}

// An Overlay is a System with changes that have not been made.
type Overlay struct {
	System
	Changes []change.Change // at most one for a path
	index   map[string]int
}

// Lookup implements System.
func (o *Overlay) Lookup(path string) (change.Entry, error) {
	if i, ok := o.index[path]; ok {
		return o.Changes[i].New, nil
	}
	return o.System.Lookup(path)
}

// Add puts changes on top of the earlier ones.
func (o *Overlay) Add(changes []change.Change) {
	if o.index == nil {
		o.index = map[string]int{}
	}
	for _, c := range changes {
		if i, ok := o.index[c.Path]; ok {
			o.Changes[i].New = c.New
		} else {
			o.index[c.Path], o.Changes = len(o.Changes), append(o.Changes, c)
		}
	}
}

// Net returns the changes that have not cancelled each other out.
func (o *Overlay) Net() []change.Change {
	return slices.DeleteFunc(slices.Clone(o.Changes), func(c change.Change) bool { return c.Old.Equal(c.New) })
}
