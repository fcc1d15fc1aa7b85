package plan

import (
	"bytes"
	"fmt"
	"path"
	"slices"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// raidCheck looks for the underscore with which the kernel marks a missing member: [U_].
const raidCheck = `# No RAID array lacks a disk; /proc/mdstat has the details.
# advisory
! grep -s -B1 '\[U*_[U_]*]' /proc/mdstat
`

// A locator returns the position of a field of one list entry.
type locator func(field string) position

func (p *planner) entry(list string, index int) locator {
	return func(field string) position { return p.config.At("%s", fmt.Sprintf("%s.%d.%s", list, index, field)) }
}

func (p *planner) storage() {
	s := p.config.Storage
	for i, f := range s.Filesystems {
		if valueOr(f.Path, "") != "" {
			p.filesystemPath(p.entry("storage.filesystems", i)("path"), *f.Path)
		}
	}
	if len(s.Raid) > 0 {
		p.write(p.config.At("storage.raid"), "/etc/corebox/health.d/40-raid", change.NewFile(0o644, raidCheck))
	}
	for i, d := range s.Directories {
		p.directory(p.entry("storage.directories", i), d)
	}
	for i, f := range s.Files {
		p.file(p.entry("storage.files", i), f)
	}
	for i, l := range s.Links {
		p.link(p.entry("storage.links", i), l)
	}
}

func (p *planner) directory(at locator, d types.Directory) {
	name, ok := p.place(at("path"), d.Path, true)
	if !ok {
		return
	}
	e := p.lookup(at("path"), name)
	if e.Kind != change.Directory {
		if e.Kind != change.Absent && !isTrue(d.Overwrite) {
			p.Errorf(at("path"), "%s is a %s; add 'overwrite: true' to replace it", d.Path, e.Kind)
		}
		e = change.Entry{Kind: change.Directory, Mode: 0o755}
	} else if isTrue(d.Overwrite) && !p.InService && p.actual(at("path"), name).Kind == change.Directory {
		p.Warnf(at("overwrite"), "%s exists and keeps its contents: a config never empties a directory", d.Path)
	}
	p.set(at("path"), name, p.attributes(at, e, d.Node, d.Mode))
}

func (p *planner) file(at locator, f types.File) {
	p.ownedParents(at, f)
	name, ok := p.place(at("path"), f.Path, false)
	if !ok {
		return
	}
	e, added := change.NewFile(0o644, ""), p.config.Appended[f.Path]
	if f.Contents.Source != nil {
		e.Data = append(slices.Clip(p.config.Contents[f.Path]), added...)
		p.replace(at("path"), name, p.attributes(at, e, f.Node, f.Mode), f.Overwrite)
		return
	}
	if p.takesOverAttributes(at, name, f) {
		return
	}
	// Without contents the file is the node's: only the appended part is the config's.
	if old := p.lookup(at("path"), name); old.Kind == change.File {
		e = old
	} else if old.Kind != change.Absent {
		p.Errorf(at("path"), "%s is a %s, not a file", f.Path, old.Kind)
	}
	e.Data = slices.Concat(e.Data, added)
	if len(added) > 0 {
		p.record.Appended[name] = added
		_, planned := p.origin[name]
		if now := p.actual(at("path"), name); !planned && bytes.Equal(p.Applied.Appended[name], added) && bytes.Contains(now.Data, added) {
			e.Data = now.Data // the part stays where it is
		}
	}
	p.set(at("path"), name, p.attributes(at, e, f.Node, f.Mode))
}

func (p *planner) link(at locator, l types.Link) {
	name, ok := p.place(at("path"), l.Path, false)
	if !ok || l.Target == nil {
		return
	}
	e := p.attributes(at, change.NewSymlink(*l.Target), l.Node, nil)
	if name == "/etc/resolv.conf" && within(linkTarget(name, e), "/run/systemd/resolve") {
		e.Data = []byte(links()[name]) // has the same servers as systemd-resolved's list
	}
	if isTrue(l.Hard) {
		target, ok := p.resolve(at("target"), linkTarget(name, e), true)
		sameMount := func(dir string) bool { return within(name, dir) && within(target, dir) }
		linkable := ok && p.lookup(at("target"), target).Kind == change.File && slices.ContainsFunc([]string{"/etc", "/var", "/mnt", "/media"}, sameMount)
		if ok && !linkable {
			p.Errorf(at("target"), "a hard link needs a file on the same filesystem; use a symbolic link")
		}
		e = change.Entry{Kind: change.HardLink, Data: []byte(target)}
	}
	p.replace(at("path"), name, e, l.Overwrite)
}

func linkTarget(name string, link change.Entry) string {
	if target := string(link.Data); path.IsAbs(target) {
		return path.Clean(target)
	}
	return path.Join(path.Dir(name), string(link.Data))
}

// replace needs no overwrite for a default of the image: configs are written for systems
// that have other defaults, and no /etc/hostname.
func (p *planner) replace(at position, name string, e change.Entry, overwrite *bool) {
	if first, twice := p.origin[name]; twice {
		p.Errorf(at, "%s is also set by %s on line %d", name, first.Key, first.Line)
		return
	}
	old := p.lookup(at, name)
	ours := p.Applied.owns(name) || p.ownConfig().owns(name)
	standard, _ := p.Image.Lookup(name)
	precious := len(old.Data) > 0 && !ours && !bytes.Equal(old.Data, e.Data) && !bytes.Equal(old.Data, standard.Data)
	mayBeDefault := !p.InService && within(name, "/etc", coreHome)
	if precious && !mayBeDefault && !isTrue(overwrite) {
		p.Errorf(at, "%s exists with other content; add 'overwrite: true' to replace it", name)
	}
	p.own(at, name, e)
}

func (p *planner) attributes(at locator, e change.Entry, n types.Node, mode *int) change.Entry {
	e.Mode = uint32(valueOr(mode, int(e.Mode)))
	e.UID = p.ownerID(at, "user", p.passwd, n.User, e.UID)
	e.GID = p.ownerID(at, "group", p.group, types.NodeUser(n.Group), e.GID)
	return e
}

func (p *planner) ownerID(at locator, kind string, table account.Table, owner types.NodeUser, fallback int) int {
	name := valueOr(owner.Name, "")
	if name == "" {
		return p.checkID(at(kind+".id"), valueOr(owner.ID, fallback))
	}
	entry := table.Find(name)
	if entry == nil && name == "etcd" { // owns the certificates of what kvd stands in for
		entry = table.Find("kvd")
	}
	if entry == nil {
		p.undefined(at(kind+".name"), "there is no %s %s; define it, or give a numeric ID", kind, name)
		return fallback
	}
	return number(entry[fieldID])
}
