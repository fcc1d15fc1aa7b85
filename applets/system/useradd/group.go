package useradd

import (
	"errors"
	"strconv"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// The IDs of a node's own system accounts. Releases add theirs outside this range.
const firstSystemID, lastSystemID = 500, 899

// Groupadd creates a group.
func Groupadd(c *cli.Call) error {
	var gid *string
	var forces, sharesID, isSystem bool
	t := newTool(c, "groupadd -g 2000 backup")
	t.Flag(&forces, 'f', "force", "succeed if the group exists, and take another ID if that of -g is in use")
	t.text(&gid, 'g', "gid", "ID", "group ID")
	t.Flag(&sharesID, 'o', "non-unique", "with -g: allow an ID that is in use")
	t.Flag(&isSystem, 'r', "system", "take the ID from the system range")
	if err := t.parse(); err != nil {
		return err
	}
	return t.fail("add", t.edit(nil, func(a accounts) error {
		if forces && a.Group.Find(t.name) != nil {
			return nil
		}
		if err := checkNewName(a.Group, t.name); err != nil {
			return err
		}
		id, err := a.freeID(isSystem)
		if gid != nil {
			yields := forces && !sharesID && a.Group.FindID(number(*gid)) != nil
			if !yields {
				id, err = newID(a.Group, *gid, t.name, sharesID)
			}
		}
		a.Group = append(a.Group, []string{t.name, "x", id, ""})
		return err
	}))
}

// freeID returns an ID that neither a user nor a group has.
func (a accounts) freeID(isSystem bool) (string, error) {
	first, last := account.FirstID+1, account.LastID // the first owns /home/core, even if core is deleted
	if isSystem {
		first, last = firstSystemID, lastSystemID
	}
	for id := first; id <= last; id++ {
		if a.Group.FindID(id) == nil && a.Passwd.FindID(id) == nil {
			return strconv.Itoa(id), nil
		}
	}
	return "", errors.New("no ID is free; give one")
}

// Groupmod changes the name or the ID of a group.
func Groupmod(c *cli.Call) error {
	var gid, name *string
	var sharesID bool
	t := newTool(c, "groupmod -n archive backup")
	t.text(&gid, 'g', "gid", "ID", "group ID; files keep the old one")
	t.text(&name, 'n', "new-name", "NAME", "new name")
	t.Flag(&sharesID, 'o', "non-unique", "with -g: allow an ID that is in use")
	if err := t.parse(); err != nil {
		return err
	}
	return t.fail("change", t.edit(nil, func(a accounts) error {
		entry, err := a.ownGroup(t.name)
		if err != nil {
			return err
		}
		if gid != nil {
			id, err := newID(a.Group, *gid, t.name, sharesID)
			if err != nil {
				return err
			}
			for _, user := range a.primaryUsers(entry[fieldID]) {
				user[fieldGID] = id
			}
			entry[fieldID] = id
		}
		if name == nil || *name == t.name {
			return nil
		}
		err = checkNewName(a.Group, *name)
		entry[fieldName] = *name
		return err
	}))
}

// Groupdel deletes a group.
func Groupdel(c *cli.Call) error {
	var forces bool
	t := newTool(c, "groupdel backup")
	t.Flag(&forces, 'f', "force", "also if it is a user's primary group")
	if err := t.parse(); err != nil {
		return err
	}
	return t.fail("delete", t.edit(nil, func(a accounts) error {
		entry, err := a.ownGroup(t.name)
		if err != nil {
			return err
		}
		if users := a.primaryUsers(entry[fieldID]); users != nil && !forces {
			return refuse(exitBusy, "it is the primary group of %s", users[0][fieldName])
		}
		a.Group.Delete(t.name)
		return nil
	}))
}

// ownGroup finds a group that may be changed.
func (a accounts) ownGroup(name string) ([]string, error) {
	entry := a.Group.Find(name)
	if entry == nil {
		return nil, refuse(exitUnknown, "there is no group %s", name)
	}
	return entry, checkOwn("/etc/group", name)
}
