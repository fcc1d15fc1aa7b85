package plan

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// Fields of passwd, group and shadow.
const (
	fieldName    = 0
	fieldHash    = 1
	fieldID      = 2
	fieldGID     = 3 // passwd
	fieldMembers = 3 // group
	fieldComment = 4
	fieldHome    = 5
	fieldShell   = 6
)

// New system accounts get IDs from this range. Those up to 999 are left to releases.
const firstSystemID, lastSystemID = 500, 899

var accountName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][\w.-]{0,31}$`) })

func (p *planner) accounts() {
	at := p.config.At("passwd")
	tables := map[string]*account.Table{"/etc/passwd": &p.passwd, "/etc/group": &p.group, "/etc/shadow": &p.shadow}
	for name, table := range tables {
		*table = account.ParseTable(string(p.lookup(at, name).Data))
	}
	p.renumberCore()
	for i, g := range p.config.Passwd.Groups {
		if at := p.entry("passwd.groups", i); p.checkName(at, g.Name) {
			p.groupEntry(at, g)
		}
	}
	for i, u := range p.config.Passwd.Users {
		if at := p.entry("passwd.users", i); p.checkName(at, u.Name) {
			p.userEntry(at, u)
		}
	}
	p.createFamiliarOwners()
	for _, name := range p.Applied.Users {
		if !slices.Contains(p.record.Users, name) && p.passwd.Find(name) != nil {
			p.Warnf(at, "user %s is no longer listed: it loses the config's keys, and keeps its password and groups; 'should_exist: false' deletes it", name)
		}
	}
	for name, table := range tables {
		e := p.lookup(at, name)
		if changed := string(e.Data) != table.String(); changed && e.Kind != change.File {
			p.Errorf(at, "%s is not a regular file", name)
		} else if changed {
			e.Data = []byte(table.String())
			p.set(at, name, e)
		} else if sum, ok := p.Applied.Written[name]; ok {
			p.record.Written[name] = sum
		}
	}
}

func (p *planner) checkName(at locator, name string) bool {
	if !accountName().MatchString(name) {
		p.Errorf(at("name"), "expected a name of up to 32 letters, digits, '_', '.' and '-' that begins with a letter")
		return false
	}
	return true
}

func (p *planner) checkID(at position, id int) int {
	if id < 0 || id >= math.MaxUint32 {
		p.Errorf(at, "expected an ID from 0 to %d", math.MaxUint32-1)
	}
	return id
}

// newID returns the requested ID, or the first that neither the node nor the config uses.
func (p *planner) newID(at position, table account.Table, requested *int, system bool) string {
	if requested != nil {
		if holder := table.FindID(p.checkID(at, *requested)); holder != nil && !p.FailedAt(at) {
			p.Errorf(at, "%s has ID %d already; choose another", holder[fieldName], *requested)
		}
		return strconv.Itoa(*requested)
	}
	used := map[int]bool{account.FirstID: true} // owns /home/core, even if core is deleted
	for _, entry := range slices.Concat(p.passwd, p.group) {
		if len(entry) > fieldID {
			used[number(entry[fieldID])] = true
		}
	}
	for _, u := range p.config.Passwd.Users {
		used[valueOr(u.UID, 0)] = true
	}
	for _, g := range p.config.Passwd.Groups {
		used[valueOr(g.Gid, 0)] = true
	}
	id, last := account.FirstID, account.LastID
	if system {
		id, last = firstSystemID, lastSystemID
	}
	for used[id] {
		id++
	}
	if id > last {
		p.Errorf(at, "no ID is free; give one")
	}
	return strconv.Itoa(id)
}

func (p *planner) groupEntry(at locator, g types.PasswdGroup) {
	if hash := valueOr(g.PasswordHash, ""); strings.Trim(hash, "!*") != "" {
		p.Errorf(at("passwordHash"), "not supported: group passwords; make users members instead")
	}
	switch entry := p.group.Find(g.Name); {
	case !valueOr(g.ShouldExist, true):
		p.checkDeletable(at, "/etc/group", g.Name)
		p.group.Delete(g.Name)
	case entry == nil:
		p.group = append(p.group, []string{g.Name, "x", p.newID(at("gid"), p.group, g.Gid, isTrue(g.System)), ""})
	case g.Gid != nil && *g.Gid != number(entry[fieldID]):
		p.Errorf(at("gid"), "group %s exists with ID %s, which cannot be changed", g.Name, entry[fieldID])
	}
}

func (p *planner) checkDeletable(at locator, file, name string) {
	if entry := tableOf(p.Image, file).Find(name); entry != nil && account.IsSystem(number(entry[fieldID])) {
		p.Errorf(at("shouldExist"), "%s is a system account of the image and cannot be deleted", name)
	}
}

// familiarGroups exist on other systems, where they give access to things that a node lacks.
const familiarGroups = "dip floppy games libvirt lxd netdev plugdev portage rkt staff"

// findGroup looks a group up by name or ID. It creates one of familiarGroups.
func (p *planner) findGroup(at position, name string) []string {
	entry := p.group.Find(name)
	if id, err := strconv.Atoi(name); err == nil {
		entry = p.group.FindID(id)
	}
	if entry == nil && slices.Contains(strings.Fields(familiarGroups), name) {
		entry = []string{name, "x", p.newID(at, p.group, nil, true), ""}
		p.group = append(p.group, entry)
	}
	if entry == nil {
		p.undefined(at, "there is no group %s; define it in passwd.groups", name)
	}
	return entry
}

// setGroups makes a user a member of exactly these groups.
func (p *planner) setGroups(user string, groups []string) {
	for _, entry := range p.group {
		if len(entry) <= fieldMembers {
			continue
		}
		list := members(entry)
		if i, wanted := slices.Index(list, user), slices.Contains(groups, entry[fieldName]); wanted && i < 0 {
			entry[fieldMembers] = strings.Join(append(list, user), ",")
		} else if !wanted && i >= 0 {
			entry[fieldMembers] = strings.Join(slices.Delete(list, i, i+1), ",")
		}
	}
}

func members(group []string) []string {
	return strings.FieldsFunc(group[fieldMembers], func(r rune) bool { return r == ',' })
}

// number reads an ID of an account file. A malformed one is nobody's, never root's.
func number(field string) int {
	id, err := strconv.Atoi(field)
	if err != nil {
		return 65534
	}
	return id
}
