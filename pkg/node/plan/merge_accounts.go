package plan

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config"
)

// AccountSettings returns what a config says about users and groups, for Merge.Before.
func AccountSettings(c *config.Config) []AccountSetting {
	return append(lists.FlatMap(c.Passwd.Users, accountSettings), lists.Map(c.Passwd.Groups, groupSetting)...)
}

// groupSetting names a group as sudoers does.
func groupSetting(g types.PasswdGroup) AccountSetting {
	return AccountSetting{User: "%" + g.Name, Key: exists, Value: strconv.FormatBool(valueOr(g.ShouldExist, true))}
}

// An accountMerge decides about accounts setting by setting.
type accountMerge struct {
	Merge
	now  *planner // has only the node's account tables
	left []string
}

// changedAccounts reduces the accounts of the next version to the settings that are to be applied.
func (m Merge) changedAccounts(next types.Passwd) (changed types.Passwd, left []string) {
	a := accountMerge{Merge: m, now: accountsOf(m.System)}
	for _, g := range next.Groups {
		if a.isNew(groupSetting(g)) {
			changed.Groups = append(changed.Groups, g)
		}
	}
	for _, u := range next.Users {
		wanted, present := valueOr(u.ShouldExist, true), a.now.passwd.Find(u.Name) != nil
		switch {
		case wanted && present:
			changed.Users = append(changed.Users, a.changedUser(u))
		case wanted != present && a.takes(accountSettings(u)[0]):
			changed.Users = append(changed.Users, u)
		}
	}
	return changed, a.left
}

func (a *accountMerge) isNew(s AccountSetting) bool {
	before, found := findSetting(a.Before.Accounts, s)
	return !found || before.Value != s.Value
}

// takes reports whether a setting has changed, and the owner has left it alone.
func (a *accountMerge) takes(s AccountSetting) bool {
	if !a.isNew(s) {
		return false
	}
	now := a.now.accountValue(s)
	before, known := findSetting(a.Before.Accounts, s)
	_, applied := findSetting(a.Owner.Accounts, s)
	if group := a.now.group.Find(before.Value); s.Key == "primaryGroup" && len(group) > fieldID {
		before.Value = group[fieldID]
	}
	edited := known && now != before.Value
	ownPassword := !known && s.Key == "passwordHash" && strings.Contains(now, "$")
	if applied || edited || ownPassword {
		a.left = append(a.left, s.Key+" of user "+s.User)
		return false
	}
	return true
}

// changedUser returns the changed fields of a user who exists, and all groups that it is to have.
func (a *accountMerge) changedUser(next types.PasswdUser) types.PasswdUser {
	field := func(key string, value *string) *string {
		if value == nil || !a.takes(AccountSetting{User: next.Name, Key: key, Value: *value}) {
			return nil
		}
		return value
	}
	u := types.PasswdUser{
		Name: next.Name, SSHAuthorizedKeys: next.SSHAuthorizedKeys, NoCreateHome: next.NoCreateHome,
		Gecos: field("gecos", next.Gecos), HomeDir: field("homeDir", next.HomeDir), Shell: field("shell", next.Shell),
		PrimaryGroup: field("primaryGroup", next.PrimaryGroup), PasswordHash: field("passwordHash", next.PasswordHash),
	}
	for _, entry := range a.now.group {
		isMember := len(entry) > fieldMembers && slices.Contains(members(entry), u.Name)
		if isMember && !a.withdrawn(next, entry[fieldName]) {
			u.Groups = append(u.Groups, types.Group(entry[fieldName]))
		}
	}
	for _, group := range next.Groups {
		if !slices.Contains(u.Groups, group) && a.takes(AccountSetting{User: u.Name, Key: memberOf + string(group), Value: "true"}) {
			u.Groups = append(u.Groups, group)
		}
	}
	return u
}

// withdrawn reports whether only the earlier version gives a user a group.
func (a *accountMerge) withdrawn(next types.PasswdUser, group string) bool {
	membership := AccountSetting{User: next.Name, Key: memberOf + group}
	_, given := findSetting(a.Before.Accounts, membership)
	_, applied := findSetting(a.Owner.Accounts, membership)
	return given && !applied && !slices.Contains(next.Groups, types.Group(group))
}
