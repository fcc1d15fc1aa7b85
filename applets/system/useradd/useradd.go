// Package useradd holds the applets that create, change and delete users and groups.
package useradd

import (
	"errors"
	"strconv"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// Main creates a user, as an entry of passwd.users in a config would.
func Main(c *cli.Call) error {
	user := types.PasswdUser{System: new(false), NoUserGroup: new(false), NoCreateHome: new(true)}
	var groups []string
	skeleton := ""
	set := func(field *bool, to bool) func(string) error { return func(string) error { *field = to; return nil } }
	t := newTool(c, "useradd -m -G sudo,docker ops")
	t.text(&user.Gecos, 'c', "comment", "TEXT", "full name")
	t.text(&user.HomeDir, 'd', "home-dir", "DIR", "home directory (default: /var/home/NAME)")
	t.text(&user.HomeDir, 0, "home", "DIR", "like --home-dir")
	t.text(&user.PrimaryGroup, 'g', "gid", "GROUP", "primary group")
	t.Value(&groups, 'G', "groups", "GROUP,...", "supplementary groups")
	t.Func(set(user.NoCreateHome, false), 'm', "create-home", "", "create the home directory")
	t.Func(set(user.NoCreateHome, true), 'M', "no-create-home", "", "do not create it (default)")
	t.Value(&skeleton, 'k', "skel", "DIR", "with -m: copy DIR into the new home directory (default: /etc/skel)")
	t.Func(set(user.NoUserGroup, false), 'U', "user-group", "", "create a group with the user's name (default)")
	t.Func(set(user.NoUserGroup, true), 'N', "no-user-group", "", "do not create it")
	t.text(&user.PasswordHash, 'p', "password", "HASH", "password hash")
	t.Flag(user.System, 'r', "system", "take the ID from the system range")
	t.text(&user.Shell, 's', "shell", "FILE", "login shell")
	t.Func(func(value string) error { id, err := strconv.Atoi(value); user.UID = &id; return err }, 'u', "uid", "ID", "user ID")
	var later userChange // what a config has no field for
	t.text(&later.expires, 'e', "expiredate", "DATE", "day from which the account is closed")
	t.text(&later.inactive, 'f', "inactive", "DAYS", "close the account this long after its password has expired")
	t.Flag(&later.sharesID, 'o', "non-unique", "with -u: allow an ID that is in use")
	t.Value(&t.root, 'R', "root", "DIR", "change the files below DIR")
	operands, err := t.Parse()
	if err != nil {
		return err
	}
	if len(operands) != 1 {
		return cli.Usagef("expected one user name")
	}
	user.Name = operands[0]
	user.Groups = lists.Map(groups, func(group string) types.Group { return types.Group(group) })
	t.name = user.Name
	if err := later.applySecret(make([]string, shadowFields)); err != nil {
		return t.fail("add", err)
	}
	fillHome, err := t.prepareSkeleton(skeleton, user)
	if err != nil {
		return err
	}
	if later.sharesID && user.UID != nil {
		later.uid, user.UID = new(strconv.Itoa(*user.UID)), nil
	}
	if err = provision.AddUser(t.root, user); errors.Is(err, provision.ErrUserExists) {
		return cli.ExitWith(exitNameInUse, cli.Cannot("add", user.Name, err))
	} else if err != nil {
		return cli.Cannot("add", user.Name, err)
	}
	if later != (userChange{}) {
		if err := t.changeUser(later); err != nil {
			return t.fail("change the new user", err)
		}
	}
	return t.fail("fill the home directory of", fillHome())
}
