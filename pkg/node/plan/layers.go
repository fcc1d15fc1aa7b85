package plan

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// A Layer is one of a node's configs: its own, or that of a group. Each is planned as if it
// were alone, so a change to one neither reads nor resets another. Two layers may own a
// path if they agree on it, and any number may append to a file. A group overrides the node's own config.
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
	return lists.Find(layers, func(l Layer) bool { return l.Record.owns(path) })
}

// cutParts returns an entry without what the layers have appended to it.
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
	l, owned := owner(w.layers, path)
	linkStays := e.Kind == change.Symlink && !within(path, "/etc/systemd/system")
	if owned && !linkStays {
		return l.Record.Original[path], err
	}
	return cutParts(e, w.layers, path), err
}

// withOthers turns a change that was planned without the other layers into one for the real
// node. result is what the path will read back as.
func (p *planner) withOthers(at position, c change.Change, result change.Entry) (_ change.Change, needed bool) {
	if len(p.Others) == 0 {
		return c, !c.Old.Equal(result)
	}
	s := sharedPath{
		path: c.Path, others: p.Others, alone: c.Old, wanted: c.New, result: result,
		part: p.record.Appended[c.Path], oldPart: p.Applied.Appended[c.Path],
	}
	s.actual, _ = p.whole.Lookup(c.Path) // p.actual has reported the error
	_, s.sets = p.origin[c.Path]
	s.original, s.owns = p.record.Original[c.Path]

	if p.staysCovered(at, s) {
		return c, false
	}
	onDisk, takesOver := s.actual, p.takesOver(s)
	if !takesOver {
		if restored, found := p.givesBack(s); found {
			s.actual = restored
		}
	}
	r := s.resolve()
	for _, other := range r.conflicts {
		if other.Group != "" || !takesOver {
			p.conflict(at, c.Path, other)
		}
	}
	if !r.write {
		r.entry = s.actual
	}
	if s.owns {
		p.record.Original[c.Path] = r.original
	}
	return change.Change{Path: c.Path, Old: onDisk, New: r.entry}, r.write || !onDisk.Equal(s.actual)
}

// shareUnits refuses to enable a unit that another group disables or masks, and the reverse.
// Paths do not show that: asking for what the image has anyway writes nothing.
func (p *planner) shareUnits() {
	p.record.Enabled = map[string]bool{}
	for i, u := range p.config.Systemd.Units {
		at := p.entry("systemd.units", i)("name")
		decides := u.Enabled != nil || isTrue(u.Mask)
		if !decides || p.FailedAt(at) {
			continue
		}
		name := p.canonical(at, u.Name)
		on := isTrue(u.Enabled) && !isTrue(u.Mask)
		p.record.Enabled[name] = on
		for _, other := range p.Others {
			theirs, set := other.Record.Enabled[name]
			earlier, wasSet := p.Applied.Enabled[name]
			if set && theirs != on {
				p.overrule(at, "the enablement of "+name, other, wasSet && earlier == on)
			}
		}
		if on {
			p.unmaskOwn(at, name)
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
			asLeft := err == nil && cutParts(e, others, path).Fingerprint() == sum
			intact[path] = intact[path] || asLeft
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
