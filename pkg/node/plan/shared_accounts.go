package plan

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// An AccountSetting is one thing that a config says about a user. Layers share the account
// files, so they are compared, and a group's are undone, setting by setting.
type AccountSetting struct {
	User   string `json:"user"`
	Key    string `json:"key"` // an Ignition field, or memberOf and a group's name
	Value  string `json:"value"`
	Before string `json:"before"` // as in the account files
}

const (
	exists   = "shouldExist"
	memberOf = "groups."
)

func accountSettings(u types.PasswdUser) []AccountSetting {
	settings := []AccountSetting{{User: u.Name, Key: exists, Value: strconv.FormatBool(valueOr(u.ShouldExist, true))}}
	add := func(key string, value *string) {
		if value != nil {
			settings = append(settings, AccountSetting{User: u.Name, Key: key, Value: *value})
		}
	}
	add("gecos", u.Gecos)
	add("homeDir", u.HomeDir)
	add("shell", u.Shell)
	add("primaryGroup", u.PrimaryGroup)
	add("passwordHash", u.PasswordHash)
	for _, group := range u.Groups {
		add(memberOf+string(group), new("true"))
	}
	return settings
}

func findSetting(list []AccountSetting, like AccountSetting) (AccountSetting, bool) {
	return lists.Find(list, func(s AccountSetting) bool { return s.User == like.User && s.Key == like.Key })
}

// shareAccounts runs before accounts. It records the config's settings, refuses those that
// another layer contradicts, and undoes what a group's config no longer says.
func (p *planner) shareAccounts() {
	at := p.config.At("passwd")
	tables := map[string]*account.Table{"/etc/passwd": &p.passwd, "/etc/group": &p.group, "/etc/shadow": &p.shadow}
	before := map[string]string{}
	for name, table := range tables {
		*table = account.ParseTable(string(p.lookup(at, name).Data))
		before[name] = table.String()
	}
	kept := p.recordAccounts()
	if p.Group != "" {
		p.Applied.Users = nil
		for _, s := range p.Applied.Accounts {
			if _, wanted := findSetting(kept, s); !wanted || p.givesBackAccount(s) {
				p.undoAccount(s)
			}
		}
	}
	for name, table := range tables {
		if e := p.lookup(at, name); table.String() != before[name] {
			e.Data = []byte(table.String())
			p.set(at, name, e)
		}
	}
	c := *p.config
	c.Passwd.Users, p.config = slices.Clone(c.Passwd.Users), &c
	for i := range c.Passwd.Users {
		c.Passwd.Users[i] = p.yieldAccount(c.Passwd.Users[i])
		p.completeUser(&c.Passwd.Users[i], kept[len(p.record.Accounts):])
	}
}

// recordAccounts returns the settings of this config, followed by those of the other layers.
func (p *planner) recordAccounts() []AccountSetting {
	for i, u := range p.config.Passwd.Users {
		for _, s := range accountSettings(u) {
			s.Before = p.accountValue(s)
			earlier, wasSet := findSetting(p.Applied.Accounts, s)
			keepsBefore := wasSet
			for _, other := range p.Others {
				theirs, found := findSetting(other.Record.Accounts, s)
				if found && theirs.Value != s.Value {
					p.overrule(p.entry("passwd.users", i)(s.Key), "the "+s.field()+" of user "+s.User, other, wasSet && earlier.Value == s.Value)
					takesOverNow := other.Group == "" && theirs.Value == earlier.Value // then the own config's value is what returns
					keepsBefore = keepsBefore && !takesOverNow
				} else if found && other.Group != "" {
					s.Before = theirs.Before
				}
			}
			if keepsBefore {
				s.Before = earlier.Before
			}
			p.record.Accounts = append(p.record.Accounts, s)
		}
	}
	all := slices.Clone(p.record.Accounts)
	for _, other := range p.Others {
		all = append(all, other.Record.Accounts...)
	}
	return all
}

// completeUser adds the memberships that accounts must not take away: for a group's config
// all that the user has, and for the node's own those that groups give.
func (p *planner) completeUser(u *types.PasswdUser, others []AccountSetting) {
	listed := len(u.Groups) > 0 || slices.Contains(p.Applied.Users, u.Name)
	for _, entry := range p.group {
		_, given := findSetting(others, AccountSetting{User: u.Name, Key: memberOf + entry[fieldName]})
		mustStay := given || p.Group != ""
		isMember := len(entry) > fieldMembers && slices.Contains(members(entry), u.Name)
		if listed && mustStay && isMember {
			u.Groups = append(slices.Clip(u.Groups), types.Group(entry[fieldName]))
		}
	}
	// A deleted user's group has stayed. With its ID, a user who comes back owns the old files.
	own := p.group.Find(u.Name)
	if p.Group != "" && u.UID == nil && p.passwd.Find(u.Name) == nil && len(own) > fieldID && p.passwd.FindID(number(own[fieldID])) == nil {
		u.UID = new(number(own[fieldID]))
	}
}

// accountField returns the field that a setting is stored in, or nil, and a new user's value.
func (p *planner) accountField(s AccountSetting) (field *string, initial string) {
	table, index := p.passwd, fieldComment
	switch s.Key {
	case "homeDir":
		index, initial = fieldHome, "/var/home/"+s.User
	case "shell":
		index, initial = fieldShell, "/usr/bin/sh"
	case "primaryGroup":
		index, initial = fieldGID, "100"
	case "passwordHash":
		table, index, initial = p.shadow, fieldHash, "!"
	}
	if entry := table.Find(s.User); len(entry) > index {
		field = &entry[index]
	}
	return field, initial
}

// membership returns the entry of the group that a setting names, or nil.
func (p *planner) membership(s AccountSetting) []string {
	name := strings.TrimPrefix(s.Key, memberOf)
	entry := p.group.Find(name)
	if id, err := strconv.Atoi(name); err == nil {
		entry = p.group.FindID(id)
	}
	if len(entry) <= fieldMembers {
		return nil
	}
	return entry
}

func (p *planner) accountValue(s AccountSetting) string {
	if s.Key == exists {
		return strconv.FormatBool(p.passwd.Find(s.User) != nil)
	}
	if strings.HasPrefix(s.Key, memberOf) {
		entry := p.membership(s)
		return strconv.FormatBool(entry != nil && slices.Contains(members(entry), s.User))
	}
	field, initial := p.accountField(s)
	return valueOr(field, initial)
}

func (p *planner) undoAccount(s AccountSetting) {
	switch {
	case s.Key == exists:
		if s.Before == "false" && s.Value == "true" {
			p.passwd.Delete(s.User)
			p.shadow.Delete(s.User)
			p.setGroups(s.User, nil)
		}
	case strings.HasPrefix(s.Key, memberOf):
		if entry := p.membership(s); entry != nil && s.Before == "false" {
			entry[fieldMembers] = strings.Join(slices.DeleteFunc(members(entry), func(name string) bool { return name == s.User }), ",")
		}
	default:
		if field, _ := p.accountField(s); field != nil {
			*field = s.Before
		}
	}
}
