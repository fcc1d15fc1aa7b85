package useradd

import (
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Userdel deletes a user, and the group of that name if nobody else is in it.
func Userdel(c *cli.Call) error {
	var removesHome, forces bool
	t := newTool(c, "userdel -r ops")
	t.Flag(&forces, 'f', "force", "also if the user has processes")
	t.Flag(&removesHome, 'r', "remove", "remove the home directory, if it is this user's alone")
	if err := t.parse(); err != nil {
		return err
	}
	var entry []string
	var homeErr error
	err := t.edit(nil, func(a accounts) (err error) {
		if entry, err = a.user(t.name); err != nil {
			return err
		}
		if err := checkOwn("/etc/passwd", t.name); err != nil {
			return err
		}
		if err := t.checkIdle(entry); err != nil && !forces {
			return err
		}
		homeErr = t.checkOwnHome(a, entry)
		a.deleteUser(entry)
		return nil
	})
	if err != nil || !removesHome {
		return t.fail("delete", err)
	}
	if homeErr == nil {
		homeErr = t.removeHome(entry)
	}
	return t.fail("remove the home directory of the deleted user", homeErr)
}

func (a accounts) deleteUser(entry []string) {
	name := entry[fieldName]
	a.Passwd.Delete(name)
	a.Shadow.Delete(name)
	a.editMembers(func(_ string, members []string) []string { return without(members, name) })
	group := a.Group.Find(name)
	if group == nil || group[fieldID] != entry[fieldGID] {
		return
	}
	isUsed := group[fieldMembers] != "" || a.primaryUsers(group[fieldID]) != nil
	if !isUsed && checkOwn("/etc/group", name) == nil {
		a.Group.Delete(name)
	}
}
