package plan

import (
	"slices"
	"strconv"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
)

const coreHome = "/var/home/" + config.DefaultUser

// renumberCore gives core other IDs if the config asks for that, or needs core's for another
// account: on Flatcar core has 500, and 1000 is free. It does so only at the first boot, when
// core owns nothing but its home and the platform's keys.
func (p *planner) renumberCore() {
	user, group := p.passwd.Find(config.DefaultUser), p.group.Find(config.DefaultUser)
	if p.InService || p.Group != "" || len(user) <= fieldGID || len(group) <= fieldID {
		return
	}
	oldUID, oldGID := number(user[fieldID]), number(group[fieldID])
	uid, gid := p.coreUID(oldUID), p.coreGID(oldGID)
	if uid != oldUID && gid == oldGID && p.groupIDIsFree(uid) {
		gid = uid // leaves the old ID to the group of its new user
	}
	user[fieldID], group[fieldID] = strconv.Itoa(uid), strconv.Itoa(gid)
	if number(user[fieldGID]) == oldGID {
		user[fieldGID] = group[fieldID]
	}
	if uid == oldUID && gid == oldGID {
		return
	}
	at := p.config.At("passwd")
	for _, name := range []string{coreHome, coreHome + "/.ssh", coreHome + "/.ssh/authorized_keys"} {
		e := p.lookup(at, name)
		if e.Kind != change.Directory && e.Kind != change.File {
			return // nothing is below it, or it is a link that leads elsewhere
		}
		e.UID, e.GID = uid, gid
		p.wanted[name] = e
	}
}

// coreUID returns the ID that core must have for the config's users to get theirs.
func (p *planner) coreUID(now int) int {
	users := p.config.Passwd.Users
	for i, u := range users {
		if u.Name == config.DefaultUser && u.UID != nil && *u.UID != now {
			return number(p.newID(p.entry("passwd.users", i)("uid"), p.passwd, u.UID, false))
		}
	}
	pinned := slices.ContainsFunc(users, func(u types.PasswdUser) bool { return u.Name == config.DefaultUser && u.UID != nil })
	wanted := slices.ContainsFunc(users, func(u types.PasswdUser) bool { return valueOr(u.UID, -1) == now })
	if wanted && !pinned {
		return number(p.newID(p.config.At("passwd"), p.passwd, nil, false))
	}
	return now
}

// coreGID is coreUID for groups.
func (p *planner) coreGID(now int) int {
	groups := p.config.Passwd.Groups
	for i, g := range groups {
		if g.Name == config.DefaultUser && g.Gid != nil && *g.Gid != now {
			return number(p.newID(p.entry("passwd.groups", i)("gid"), p.group, g.Gid, false))
		}
	}
	wantedByOther := slices.ContainsFunc(groups, func(g types.PasswdGroup) bool { return g.Name != config.DefaultUser && valueOr(g.Gid, -1) == now })
	if wantedByOther {
		return number(p.newID(p.config.At("passwd"), p.group, nil, false))
	}
	return now
}

// groupIDIsFree reports whether core's group may take an ID.
func (p *planner) groupIDIsFree(id int) bool {
	claimed := slices.ContainsFunc(p.config.Passwd.Groups, func(g types.PasswdGroup) bool {
		return valueOr(g.Gid, -1) == id || g.Name == config.DefaultUser
	})
	return !claimed && p.group.FindID(id) == nil
}
