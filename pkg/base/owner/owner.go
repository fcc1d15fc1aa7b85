// Package owner gives the names of users and groups for the numbers that the kernel
// deals in, and back. It reads /etc/passwd and /etc/group once per name asked for. It
// knows nothing of logins: that is package account.
package owner

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/account"
)

// known returns whom the files name. Without files that is nobody.
func known() *account.Database {
	db, err := account.Read(os.DirFS("/"))
	if err != nil {
		return new(account.Database)
	}
	return db
}

// Names remembers what it looked up. The zero value is ready to use.
type Names struct{ users, groups map[uint32]string }

// User returns the name of a user, or the number when it has none.
func (n *Names) User(uid uint32) string {
	return remember(&n.users, uid, func(db *account.Database) string {
		u, _ := db.FindUID(uid)
		return u.Name
	})
}

// Group returns the name of a group, or the number when it has none.
func (n *Names) Group(gid uint32) string {
	return remember(&n.groups, gid, func(db *account.Database) string {
		if i := slices.IndexFunc(db.Groups, func(g account.Group) bool { return g.GID == gid }); i >= 0 {
			return db.Groups[i].Name
		}
		return ""
	})
}

func remember(names *map[uint32]string, id uint32, lookUp func(*account.Database) string) string {
	if name, ok := (*names)[id]; ok {
		return name
	}
	name := cmp.Or(lookUp(known()), strconv.FormatUint(uint64(id), 10))
	if *names == nil {
		*names = map[uint32]string{}
	}
	(*names)[id] = name
	return name
}

// UserID returns the number of a user given by name or by number.
func UserID(name string) (uint32, error) {
	if u, err := known().Find(name); err == nil {
		return u.UID, nil
	}
	id, err := number(name)
	if err != nil {
		return 0, fmt.Errorf("there is no user %s", name)
	}
	return id, nil
}

// GroupID returns the number of a group given by name or by number.
func GroupID(name string) (uint32, error) {
	groups := known().Groups
	if i := slices.IndexFunc(groups, func(g account.Group) bool { return g.Name == name }); i >= 0 {
		return groups[i].GID, nil
	}
	id, err := number(name)
	if err != nil {
		return 0, fmt.Errorf("there is no group %s", name)
	}
	return id, nil
}

func number(text string) (uint32, error) {
	id, err := strconv.ParseUint(strings.TrimPrefix(text, "+"), 10, 32)
	return uint32(id), err
}

// None stands for the owner that chown leaves as it is.
const None = ^uint32(0)

// Parse reads what chown takes: "user", "user:group", "user:" (with the user's own
// group), ":group". What is not named is None.
func Parse(text string) (uid, gid uint32, err error) {
	uid, gid = None, None
	name, group, both := strings.Cut(text, ":")
	if name != "" {
		if uid, err = UserID(name); err != nil {
			return None, None, err
		}
	}
	switch {
	case group != "":
		if gid, err = GroupID(group); err != nil {
			return None, None, err
		}
	case both && name != "":
		u, err := known().FindUID(uid)
		if err != nil {
			return None, None, fmt.Errorf("user %s has no login group", name)
		}
		gid = u.GID
	}
	return uid, gid, nil
}
