package plan

import (
	"bytes"
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// A Drift is one way in which a node differs from the config of a group that it has.
type Drift struct {
	Group string    `json:"group"`
	Kind  DriftKind `json:"kind"`
	Name  string    `json:"name"`  // a path, a unit or a user
	State string    `json:"state"` // continues a sentence that begins with the name
}

// A DriftKind says what has drifted.
type DriftKind string

// The kinds.
const (
	FileDrift DriftKind = "file"
	UnitDrift DriftKind = "unit"
	UserDrift DriftKind = "user"
	KeyDrift  DriftKind = "key"
)

func (d Drift) String() string {
	if d.Kind == UserDrift || d.Kind == KeyDrift {
		return "user " + d.Name + " " + d.State
	}
	return d.Name + " " + d.State
}

// A Survey compares a node with the record of one group.
type Survey struct {
	System System
	Layer  Layer
	Others []Layer
	// DropIns are the paths of all drop-ins in UnitDirs and QuadletDirs.
	DropIns []string
	// GivenKeys are the lines of keys that the node's own config and its platform give.
	GivenKeys []string
}

// The directories that override those in /etc or the generators' until the next boot.
const (
	runtimeUnitDir    = "/run/systemd/system/"
	runtimeQuadletDir = "/run/containers/systemd/"
)

// UnitDirs have the drop-ins of units. `systemctl set-property` writes to the last two.
func UnitDirs() []string {
	return []string{unitDir, runtimeUnitDir, "/etc/systemd/system.control/", "/run/systemd/system.control/"}
}

// QuadletDirs have the drop-ins of Quadlet files.
func QuadletDirs() []string { return []string{quadletDir, runtimeQuadletDir} }

// Findings are the result of a Survey.
type Findings struct {
	Drift []Drift
	// Additions remove what was added by hand. Planning the group's config again repairs the rest.
	Additions []change.Change
}

func (f *Findings) add(s Survey, kind DriftKind, name, state string) {
	if d := (Drift{s.Layer.Group, kind, name, state}); !slices.Contains(f.Drift, d) {
		f.Drift = append(f.Drift, d)
	}
}

// Compare looks at files only. It does not know which units run.
func (s Survey) Compare() (f Findings) {
	for _, name := range slices.Sorted(maps.Keys(s.Layer.Record.Written)) {
		e, err := s.System.Lookup(name)
		switch {
		case err != nil:
			f.add(s, FileDrift, name, "cannot be read")
		case s.Layer.Record.owns(name):
			s.compareOwned(&f, name, e)
		case path.Dir(name) == KeysDir:
			s.compareKeys(&f, name, e)
		case !isAccountFile(name):
			s.compareShared(&f, name, e)
		}
	}
	s.compareUnits(&f)
	s.compareAccounts(&f)
	return f
}

// attributesIn returns the part of a fingerprint that Entry.String has made.
func attributesIn(fingerprint string) string {
	return fingerprint[:max(strings.LastIndexByte(fingerprint, ' '), 0)]
}

// isGivenToService reports whether a file that root has written outside /etc differs only in its owner. Many images take
// their volumes at each start, so a repair would restart them for nothing.
func isGivenToService(name string, e change.Entry, written string) bool {
	isProgram := e.Mode&0o111 != 0
	e.UID, e.GID = 0, 0
	return !within(name, "/etc") && !isProgram && e.Fingerprint() == written
}

func (s Survey) compareOwned(f *Findings, name string, e change.Entry) {
	written := s.Layer.Record.Written[name]
	if cutParts(e, s.Others, name).Fingerprint() == written || isGivenToService(name, cutParts(e, s.Others, name), written) {
		return
	}
	kind := FileDrift
	if within(name, path.Clean(unitDir), path.Clean(quadletDir)) {
		kind = UnitDrift
	}
	switch {
	case isInstallLink(name) && e.Kind == change.Symlink && !isMask(e):
		f.add(s, kind, path.Base(name), "was enabled")
	case isInstallLink(name):
		f.add(s, kind, path.Base(name), "was disabled")
	case e.Kind == change.Absent:
		f.add(s, kind, name, "was deleted")
	case e.String() != attributesIn(written):
		f.add(s, kind, name, "is "+e.String()+", not "+attributesIn(written))
	default:
		f.add(s, kind, name, "was edited")
	}
}

// compareShared is for a directory, and for a file whose other content is the node's. Outside /etc, services set their owners and modes.
func (s Survey) compareShared(f *Findings, name string, e change.Entry) {
	attributes := attributesIn(s.Layer.Record.Written[name])
	_, isOthers := owner(s.Others, name)
	switch {
	case e.Kind == change.Absent:
		f.add(s, FileDrift, name, "was deleted")
	case !bytes.Contains(e.Data, s.Layer.Record.Appended[name]):
		f.add(s, FileDrift, name, "lacks the appended part")
	case e.String() != attributes && within(name, "/etc") && !isOthers:
		f.add(s, FileDrift, name, "is "+e.String()+", not "+attributes)
	}
}

func (s Survey) compareKeys(f *Findings, name string, e change.Entry) {
	user, part := path.Base(name), s.Layer.Record.Appended[name]
	present, before := KeyLines(e.Data), len(f.Drift)
	for _, line := range KeyLines(part) {
		if !slices.Contains(present, line) {
			f.add(s, KeyDrift, user, "lacks the key "+DescribeKey(line))
		}
	}
	found, isKnown := s.Layer.Record.Found[name]
	all := append(slices.Clone(s.Others), s.Layer)
	if l, isOwned := owner(s.Others, name); !isKnown || isOwned && cutParts(e, all, name).Fingerprint() == l.Record.Written[name] {
		return
	}
	known := slices.Concat(s.GivenKeys, KeyLines([]byte(found)))
	for _, l := range all {
		known = append(known, KeyLines(l.Record.Appended[name])...)
	}
	_, ownedByGroup := owner(slices.DeleteFunc(slices.Clone(s.Others), func(l Layer) bool { return l.Group == "" }), name)
	added := slices.DeleteFunc(present, func(line string) bool { return ownedByGroup || slices.Contains(known, line) })
	for _, line := range added {
		f.add(s, KeyDrift, user, "has the added key "+DescribeKey(line))
	}
	if len(added) > 0 {
		f.Additions = append(f.Additions, change.Change{Path: name, Old: e, New: withoutLines(e, added, nil)})
	}
	if len(f.Drift) == before && !bytes.Contains(e.Data, part) {
		f.add(s, KeyDrift, user, "has an edited file of keys")
	}
}

// Leftovers removes what is left of the group's keys in a file where they were edited. A plan finds its part only
// if that is whole, so a key that the config drops would otherwise stay for good.
func (s Survey) Leftovers() (changes []change.Change) {
	for _, name := range slices.Sorted(maps.Keys(s.Layer.Record.Appended)) {
		part := s.Layer.Record.Appended[name]
		if path.Dir(name) != KeysDir {
			continue
		}
		e, _ := s.System.Lookup(name) // the plan reports the error
		if e.Kind != change.File || bytes.Contains(e.Data, part) {
			continue
		}
		rest := withoutLines(cutParts(e, s.Others, name), KeyLines(part), slices.Concat(s.GivenKeys, KeyLines([]byte(s.Layer.Record.Found[name]))))
		for _, l := range s.Others {
			if theirs := l.Record.Appended[name]; bytes.Contains(e.Data, theirs) {
				rest.Data = slices.Concat(rest.Data, theirs)
			}
		}
		changes = append(changes, change.Change{Path: name, Old: e, New: rest})
	}
	return changes
}

// withoutLines removes some lines from a file, except for the first occurrence of those among them that are to be kept.
func withoutLines(e change.Entry, lines, kept []string) change.Entry {
	var text []byte
	seen := map[string]bool{}
	for raw := range strings.Lines(string(e.Data)) {
		line := strings.TrimSpace(raw)
		if !slices.Contains(lines, line) || slices.Contains(kept, line) && !seen[line] {
			text = append(text, strings.TrimSuffix(raw, "\n")+"\n"...)
		}
		seen[line] = true
	}
	e.Data = text
	return e
}

// KeyLines returns the lines of a file of keys that are neither blank nor comments.
func KeyLines(text []byte) (lines []string) {
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}

// DescribeKey returns the fingerprint and the comment in a line of keys.
func DescribeKey(line string) string {
	key, comment, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		return "(a malformed line)"
	}
	return strings.TrimSuffix(ssh.FingerprintSHA256(key)+" ("+comment+")", " ()")
}

// compareUnits finds masks and drop-ins that no config has written.
func (s Survey) compareUnits(f *Findings) {
	isWritten := func(name string) bool {
		return s.Layer.Record.sets(name) || slices.ContainsFunc(s.Others, func(l Layer) bool { return l.Record.sets(name) })
	}
	defined := map[string]bool{}
	services := map[string]string{} // by the name of the Quadlet file
	for name := range s.Layer.Record.Original {
		if path.Dir(name)+"/" == unitDir && !strings.HasPrefix(s.Layer.Record.Written[name], "absent") {
			defined[path.Base(name)] = true
		} else if strings.HasPrefix(name, quadletDir) && !within(name, rootlessDir) {
			e, _ := s.System.Lookup(name) // Compare has reported the error
			if service := quadletService(path.Base(name), e); service != "" {
				defined[service], services[path.Base(name)] = true, service
			}
		}
	}
	for _, name := range s.DropIns {
		unit := strings.TrimSuffix(path.Base(path.Dir(name)), ".d")
		e, err := s.System.Lookup(name)
		isOurs := defined[unit]
		if strings.HasPrefix(name, quadletDir) || strings.HasPrefix(name, runtimeQuadletDir) {
			isOurs = services[unit] != "" && !within(name, rootlessDir)
		}
		if err != nil || e.Kind == change.Directory || !isOurs || isWritten(name) {
			continue
		}
		f.add(s, UnitDrift, unit, "has the added drop-in "+path.Base(name))
		f.Additions = append(f.Additions, change.Change{Path: name, Old: e})
	}
	for _, file := range slices.Sorted(maps.Keys(services)) {
		for _, name := range []string{unitDir + services[file], runtimeUnitDir + services[file], runtimeQuadletDir + file} {
			if !isWritten(name) {
				s.compareOverride(f, name, services[file])
			}
		}
	}
	for unit, on := range s.Layer.Record.Enabled {
		defined[unit] = defined[unit] || on
	}
	for _, unit := range slices.Sorted(maps.Keys(defined)) {
		if e, _ := s.System.Lookup(unitDir + unit); defined[unit] && isMask(e) && !isWritten(unitDir+unit) {
			s.compareOverride(f, unitDir+unit, unit)
		}
	}
}

// compareOverride looks for a mask or a copy at a path that takes the place of a unit.
func (s Survey) compareOverride(f *Findings, name, unit string) {
	e, err := s.System.Lookup(name)
	isKnown := slices.ContainsFunc(f.Additions, func(c change.Change) bool { return c.Path == name })
	if err != nil || e.Kind == change.Absent || e.Kind == change.Directory || isKnown {
		return
	}
	f.Additions = append(f.Additions, change.Change{Path: name, Old: e})
	if isMask(e) {
		f.add(s, UnitDrift, unit, "was masked")
	} else {
		f.add(s, UnitDrift, unit, "is overridden by "+name)
	}
}

func (s Survey) compareAccounts(f *Findings) {
	now := accountsOf(s.System)
	before := now.group.String()
	for _, setting := range s.Layer.Record.Accounts {
		isPresent := now.passwd.Find(setting.User) != nil
		switch {
		case setting.Key == exists && setting.Value == "true" && !isPresent:
			f.add(s, UserDrift, setting.User, "was deleted")
		case setting.Key == exists && setting.Value == "false" && isPresent:
			f.add(s, UserDrift, setting.User, "was created again")
		case setting.Key == exists && setting.Value == "true" && setting.Before == "false":
			s.compareMemberships(f, now, setting.User)
		case setting.Key == exists, !isPresent, now.hasSetting(setting):
		case strings.HasPrefix(setting.Key, memberOf):
			f.add(s, UserDrift, setting.User, "was removed from the group "+strings.TrimPrefix(setting.Key, memberOf))
		default:
			f.add(s, UserDrift, setting.User, "has another "+setting.field())
		}
	}
	if old, _ := s.System.Lookup("/etc/group"); now.group.String() != before {
		repaired := old
		repaired.Data = []byte(now.group.String())
		f.Additions = append(f.Additions, change.Change{Path: "/etc/group", Old: old, New: repaired})
	}
}

// compareMemberships takes a user whom a group has created out of the groups that no config lists.
func (s Survey) compareMemberships(f *Findings, now *planner, user string) {
	var listed []string
	for _, l := range append(slices.Clone(s.Others), s.Layer) {
		for _, setting := range l.Record.Accounts {
			if entry := now.membership(setting); setting.User == user && strings.HasPrefix(setting.Key, memberOf) && entry != nil {
				listed = append(listed, entry[fieldName])
			}
		}
	}
	for _, entry := range now.group {
		if len(entry) > fieldMembers && slices.Contains(members(entry), user) && !slices.Contains(listed, entry[fieldName]) {
			f.add(s, UserDrift, user, "was added to the group "+entry[fieldName])
			entry[fieldMembers] = strings.Join(slices.DeleteFunc(members(entry), func(name string) bool { return name == user }), ",")
		}
	}
}

// hasSetting reports whether the account files are as a plan would leave them for a setting.
func (p *planner) hasSetting(s AccountSetting) bool {
	value := p.accountValue(s)
	switch s.Key {
	case "passwordHash":
		hash := strings.TrimSpace(s.Value)
		return value == hash || hash == "" && value == "*" || value == "!"+hash && isUncheckable(hash)
	case "primaryGroup":
		group := p.group.Find(s.Value)
		return s.Value == "" || value == s.Value || len(group) > fieldID && group[fieldID] == value
	}
	return s.Value == "" || value == s.Value
}

// field names a setting for people.
func (s AccountSetting) field() string {
	names := map[string]string{exists: "existence", "gecos": "full name", "homeDir": "home directory", "primaryGroup": "primary group", "passwordHash": "password"}
	return cmp.Or(names[s.Key], s.Key)
}
