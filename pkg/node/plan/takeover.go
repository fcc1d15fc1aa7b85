package plan

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// A group takes precedence over the node's own config (docs/adr/0026-group-rollouts.md). The own config's record stays
// as it is, and the group's record keeps what it covers. The own config may then repeat or drop such a setting, but not change it.

// A Cover is what the node's own config has at a path that a group sets too.
type Cover struct {
	Entry change.Entry `json:"entry"`
	// Written is the own config's fingerprint of the path. A cover is void once that config has another.
	Written string `json:"written"`
}

// maxRepeatedCover keeps a program that both configs download out of the group's record, which every turn and query reads.
// The file itself is the cover until the group changes it.
const maxRepeatedCover = 1 << 20

// ownConfig returns the record of the node's own config for the plan of a group, and otherwise an empty one.
func (p *planner) ownConfig() Record {
	return lists.First(p.Others, func(l Layer) bool { return l.Group == "" }).Record
}

// findCover returns the cover of a path that one of some layers has, unless it is void.
func findCover(layers []Layer, name string, own Record) (Cover, bool) {
	for _, l := range layers {
		if c, has := l.Record.Covered[name]; has && c.Written == own.Written[name] {
			return c, true
		}
	}
	return Cover{}, false
}

// takesOver reports whether a group's plan decides about a path that the node's own config sets too, and records the cover.
func (p *planner) takesOver(s sharedPath) bool {
	own := p.ownConfig()
	bothOwn := s.owns && own.owns(s.path)
	bothListDirectory := s.sets && own.sets(s.path) && s.result.Kind == change.Directory && s.actual.Kind == change.Directory
	if !bothOwn && !bothListDirectory {
		return false
	}
	theirs := own.Written[s.path]
	cover := Cover{s.result, theirs}
	if theirs != s.result.Fingerprint() {
		cover.Entry = p.entryOfOwn(s.path)
	} else if len(s.result.Data) > maxRepeatedCover {
		return true
	}
	if p.record.Covered == nil {
		p.record.Covered = map[string]Cover{}
	}
	p.record.Covered[s.path] = cover
	differedBefore := p.Applied.Covered[s.path].Written == theirs && p.Applied.Written[s.path] != theirs
	if theirs != s.result.Fingerprint() && !differedBefore && !isInstallLink(s.path) {
		p.takenOver = append(p.takenOver, s.path)
	}
	return true
}

// takesOverAttributes plans a group's file without contents, if that gives a file of the node's own config another mode or owner.
func (p *planner) takesOverAttributes(at locator, name string, f types.File) bool {
	if !p.ownConfig().owns(name) {
		return false
	}
	theirs := p.entryOfOwn(name)
	e := p.attributes(at, theirs, f.Node, f.Mode)
	if e.Kind != change.File || e.String() == theirs.String() {
		return false
	}
	e.Data = slices.Concat(e.Data, p.config.Appended[f.Path])
	if other, _ := owner(p.Others, name); other.Group != "" && other.Record.Written[name] != e.Fingerprint() {
		return false // the content is that group's
	}
	p.replace(at("path"), name, e, f.Overwrite)
	return true
}

// givesBack returns what the node's own config gets again at a path that the last group has let go.
func (p *planner) givesBack(s sharedPath) (change.Entry, bool) {
	own := p.ownConfig()
	cover, hadIt := findCover([]Layer{{Record: p.Applied}}, s.path, own)
	_, anotherHasIt := findCover(p.Others, s.path, own)
	if !hadIt || anotherHasIt || cover.Written == p.Applied.Written[s.path] {
		return change.Entry{}, false
	}
	for _, l := range p.Others {
		if cover.Entry.Kind == change.File {
			cover.Entry.Data = slices.Concat(cover.Entry.Data, l.Record.Appended[s.path])
		}
	}
	if !isInstallLink(s.path) {
		p.givenBack = append(p.givenBack, s.path)
	}
	return cover.Entry, true
}

// staysCovered reports whether the node's own config repeats an entry that a group has replaced.
func (p *planner) staysCovered(at position, s sharedPath) bool {
	if p.Group != "" || !s.sets {
		return false
	}
	sum := s.result.Fingerprint()
	for _, l := range p.Others {
		if l.Record.Covered[s.path].Written == sum && l.Record.Written[s.path] != sum {
			p.warnCovered(at, s.path, l)
			return true
		}
	}
	return false
}

// overrule handles a setting on which another layer disagrees. isRepeated says that this config's predecessor had the same value.
func (p *planner) overrule(at position, what string, other Layer, isRepeated bool) {
	switch {
	case other.Group == "" && isRepeated:
	case other.Group == "":
		p.takenOver = append(p.takenOver, what)
	case p.Group == "" && isRepeated:
		p.warnCovered(at, what, other)
	default:
		p.conflict(at, what, other)
	}
}

func (p *planner) warnCovered(at position, what string, by Layer) {
	p.Warnf(at, "%s has taken over %s, so this has no effect while the node is in that group", by, what)
}

// isInstallLink reports whether a path is where a link enables a unit.
func isInstallLink(name string) bool {
	dir := path.Dir(name)
	return strings.HasPrefix(dir, unitDir) && slices.Contains([]string{".wants", ".requires", ".upholds"}, path.Ext(dir))
}

// claim makes a group the owner of a path that is already as it wants. So it overrides the node's own config there, and
// notices a later change.
func (p *planner) claim(at position, name string) {
	if _, isSet := p.origin[name]; p.Group != "" && !isSet {
		p.own(at, name, p.lookup(at, name))
	}
}

// lookupUnit also shows a group the unit files of the node's own config, so that it can enable or disable them.
func (p *planner) lookupUnit(at position, file string) change.Entry {
	if _, isSet := p.origin[file]; !isSet && p.ownConfig().owns(file) {
		if e := p.entryOfOwn(file); e.Kind == change.File {
			return e
		}
	}
	return p.lookup(at, file)
}

// entryOfOwn returns what the node's own config has at a path that it sets, whether or not a group covers that.
func (p *planner) entryOfOwn(name string) change.Entry {
	all := append(slices.Clone(p.Others), Layer{Group: p.Group, Record: p.Applied})
	if cover, isKnown := findCover(all, name, p.ownConfig()); isKnown {
		return cover.Entry
	}
	actual, _ := p.whole.Lookup(name) // the plan reports the error
	return cutParts(actual, all, name)
}

// unmaskOwn takes over the mask that the node's own config has put on a unit.
func (p *planner) unmaskOwn(at position, unit string) {
	units := []string{unit}
	if unit == "boxd.service" {
		units = append(units, "boxd.socket", "boxd.path")
	}
	for _, name := range units {
		if p.ownConfig().Written[unitDir+name] == change.NewSymlink("/dev/null").Fingerprint() {
			p.claim(at, unitDir+name)
		}
	}
}

// withoutSetting returns a user of the node's own config without a setting that a group has taken over.
func withoutSetting(u types.PasswdUser, theirs AccountSetting) types.PasswdUser {
	switch theirs.Key {
	case exists:
		u.ShouldExist = new(theirs.Value == "true")
	case "gecos":
		u.Gecos = nil
	case "homeDir":
		u.HomeDir = nil
	case "shell":
		u.Shell = nil
	case "primaryGroup":
		u.PrimaryGroup = nil
	case "passwordHash":
		u.PasswordHash = nil
	}
	return u
}

// yieldAccount returns a user of the node's own config without the settings on which a group disagrees.
func (p *planner) yieldAccount(u types.PasswdUser) types.PasswdUser {
	for _, s := range accountSettings(u) {
		for _, l := range p.Others {
			if theirs, found := findSetting(l.Record.Accounts, s); found && theirs.Value != s.Value && p.Group == "" {
				u = withoutSetting(u, theirs)
			}
		}
	}
	return u
}

// givesBackAccount reports whether a setting that a group drops has overridden the node's own config, and nothing else does.
func (p *planner) givesBackAccount(s AccountSetting) bool {
	own, isOwn := findSetting(p.ownConfig().Accounts, s)
	_, stays := findSetting(p.record.Accounts, s)
	for _, l := range p.Others {
		_, isTheirs := findSetting(l.Record.Accounts, s)
		stays = stays || isTheirs && l.Group != ""
	}
	return isOwn && own.Value != s.Value && !stays
}

// replacesKeys reports whether a group's config asks to be the only source of a file of keys.
func (p *planner) replacesKeys(name string) bool {
	return slices.ContainsFunc(p.config.Storage.Files, func(f types.File) bool { return f.Path == name && isTrue(f.Overwrite) })
}

// noteFoundKeys records the lines that a file of keys has had before the group, which are no drift.
func (p *planner) noteFoundKeys(name string) {
	found, isKnown := p.Applied.Found[name]
	if !isKnown {
		e, _ := p.whole.Lookup(name) // the plan has reported the error
		e, _ = cut(cutParts(e, p.Others, name), p.Applied.Appended[name])
		found = string(bytes.TrimSpace(e.Data))
	}
	if p.record.Found == nil {
		p.record.Found = map[string]string{}
	}
	p.record.Found[name] = found
}
