package useradd

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// A userChange has the options of usermod. Those that are nil were not given.
type userChange struct {
	name, uid, group, groups, comment, home, shell *string
	hash, expires, inactive                        *string

	appends, movesHome, sharesID, locks, unlocks bool
}

// Usermod changes a user.
func Usermod(c *cli.Call) error {
	var u userChange
	t := newTool(c, "usermod -aG docker ops\nusermod -d /var/home/new -m ops")
	t.Flag(&u.appends, 'a', "append", "with -G: keep the other groups")
	t.text(&u.comment, 'c', "comment", "TEXT", "full name")
	t.text(&u.home, 'd', "home", "DIR", "home directory")
	t.text(&u.expires, 'e', "expiredate", "DATE", "day from which the account is closed, also for keys; empty for none")
	t.text(&u.inactive, 'f', "inactive", "DAYS", "close the account this long after its password has expired")
	t.text(&u.group, 'g', "gid", "GROUP", "primary group")
	t.text(&u.groups, 'G', "groups", "GROUP,...", "supplementary groups")
	t.text(&u.name, 'l', "login", "NAME", "new name")
	t.Flag(&u.locks, 'L', "lock", "lock the password; SSH keys keep working")
	t.Flag(&u.movesHome, 'm', "move-home", "with -d: move the home directory there")
	t.Flag(&u.sharesID, 'o', "non-unique", "with -u: allow an ID that is in use")
	t.text(&u.hash, 'p', "password", "HASH", "password hash")
	t.text(&u.shell, 's', "shell", "FILE", "login shell")
	t.text(&u.uid, 'u', "uid", "ID", "user ID, also of the user's files in the home directory")
	t.Flag(&u.unlocks, 'U', "unlock", "undo --lock")
	if err := t.parse(); err != nil {
		return err
	}
	switch {
	case u == userChange{}:
		return cli.Usagef("expected an option that changes something")
	case u.appends && u.groups == nil:
		return cli.Usagef("cannot use -a without -G")
	case u.movesHome && u.home == nil:
		return cli.Usagef("cannot use -m without -d")
	case u.locks && u.unlocks, u.hash != nil && (u.locks || u.unlocks):
		return cli.Usagef("expected only one of -L, -U and -p")
	}
	return t.fail("change", t.changeUser(u))
}

func (t *tool) changeUser(u userChange) error {
	var before, after []string
	renamed := map[string]string{}
	if u.name != nil {
		renamed[t.name] = *u.name
	}
	undoMove := func() error { return nil }
	err := t.edit(renamed, func(a accounts) (err error) {
		if after, err = a.user(t.name); err != nil {
			return err
		}
		before = slices.Clone(after)
		if err := u.apply(a, after); err != nil {
			return err
		}
		changesIdentity := before[fieldName] != after[fieldName] || before[fieldID] != after[fieldID]
		changesHome := before[fieldHome] != after[fieldHome]
		if changesIdentity {
			if err := checkOwn("/etc/passwd", t.name); err != nil {
				return err
			}
		}
		if changesIdentity || changesHome {
			if err := t.checkIdle(before); err != nil {
				return err
			}
		}
		if changesHome && u.movesHome {
			return t.moveHome(a, before, after, &undoMove)
		}
		return nil
	})
	if err != nil {
		return errors.Join(err, undoMove())
	}
	return t.reownHome(before, after)
}

// apply changes a user's entries.
func (u userChange) apply(a accounts, entry []string) (err error) {
	for _, absolute := range []*string{u.home, u.shell} {
		if absolute != nil && !path.IsAbs(*absolute) && (absolute == u.home || *absolute != "") {
			return refuse(exitInvalid, "%q is not an absolute path", *absolute)
		}
	}
	err = cmp.Or(setText(&entry[fieldComment], u.comment), setText(&entry[fieldHome], u.home), setText(&entry[fieldShell], u.shell))
	if err != nil {
		return err
	}
	if u.uid != nil {
		id, err := newID(a.Passwd, *u.uid, entry[fieldName], u.sharesID)
		if err != nil {
			return err
		}
		entry[fieldID] = id
	}
	if u.group != nil {
		group, err := a.group(*u.group)
		if err != nil {
			return err
		}
		entry[fieldGID] = group[fieldID]
	}
	if err := u.applyGroups(a, entry[fieldName]); err != nil {
		return err
	}
	if err := u.applySecret(a.secret(entry[fieldName])); err != nil {
		return err
	}
	if u.name == nil || *u.name == entry[fieldName] {
		return nil
	}
	return a.rename(entry, *u.name)
}

func (u userChange) applyGroups(a accounts, user string) error {
	if u.groups == nil {
		return nil
	}
	var wanted []string
	for _, name := range strings.FieldsFunc(*u.groups, func(r rune) bool { return r == ',' }) {
		group, err := a.group(name)
		if err != nil {
			return err
		}
		wanted = append(wanted, group[fieldName])
	}
	a.editMembers(func(group string, members []string) []string {
		switch isWanted := slices.Contains(wanted, group); {
		case isWanted && !slices.Contains(members, user):
			return append(members, user)
		case isWanted || u.appends:
			return members
		}
		return without(members, user)
	})
	return nil
}

func (u userChange) applySecret(secret []string) error {
	unlocked := strings.TrimPrefix(secret[fieldHash], "!")
	switch {
	case u.locks:
		secret[fieldHash] = "!" + unlocked
	case u.unlocks && unlocked != "": // an account without a password stays locked
		secret[fieldHash] = unlocked
	case u.hash != nil:
		secret[fieldChanged] = strconv.Itoa(account.Day(time.Now()))
	}
	return cmp.Or(setText(&secret[fieldHash], u.hash), setDays(&secret[fieldExpires], u.expires), setDays(&secret[fieldInactive], u.inactive))
}

func (a accounts) rename(entry []string, name string) error {
	if err := checkNewName(a.Passwd, name); err != nil {
		return err
	}
	old := entry[fieldName]
	a.Shadow.Delete(name) // what an earlier user has left
	entry[fieldName], a.secret(old)[fieldName] = name, name
	a.editMembers(func(_ string, members []string) []string {
		if i := slices.Index(members, old); i >= 0 {
			members[i] = name
		}
		return members
	})
	return nil
}

// Chage changes when a user's password and account expire.
func Chage(c *cli.Call) error {
	values := make([]*string, shadowFields)
	t := newTool(c, "chage -M 90 -W 7 ops\nchage -E 2030-12-31 ops")
	t.text(&values[fieldChanged], 'd', "lastday", "DATE", "day of the last password change; 0 forces a change")
	t.text(&values[fieldExpires], 'E', "expiredate", "DATE", "day from which the account is closed; -1 for none")
	t.text(&values[fieldInactive], 'I', "inactive", "DAYS", "close the account this long after its password has expired")
	t.text(&values[fieldMin], 'm', "mindays", "DAYS", "minimum age of a password")
	t.text(&values[fieldMax], 'M', "maxdays", "DAYS", "maximum age of a password")
	t.text(&values[fieldWarn], 'W', "warndays", "DAYS", "warn this long before it expires")
	if err := t.parse(); err != nil {
		return err
	}
	if cmp.Or(values...) == nil {
		return cli.Usagef("expected an option that changes something; 'passwd -S' prints the status")
	}
	return t.fail("change", t.edit(nil, func(a accounts) error {
		if _, err := a.user(t.name); err != nil {
			return err
		}
		for field, value := range values {
			if err := setDays(&a.secret(t.name)[field], value); err != nil {
				return err
			}
		}
		return nil
	}))
}
