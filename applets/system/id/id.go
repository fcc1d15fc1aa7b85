// Package id is the applets id, whoami and groups.
package id

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/owner"
)

// A person is who a process or a login acts as.
type person struct {
	uid, euid, gid, egid uint32
	groups               []uint32 // the effective one first
}

// Main prints the numbers and names of a user and its groups.
func Main(c *cli.Call) error {
	var onlyUser, onlyGroup, allGroups, name, real, zero bool
	o := c.Options("[USER...]", "id\nid -un\nid -Gn core")
	o.Flag(&onlyUser, 'u', "user", "print only the user")
	o.Flag(&onlyGroup, 'g', "group", "print only the group")
	o.Flag(&allGroups, 'G', "groups", "print all groups")
	o.Flag(&name, 'n', "name", "names, not numbers; with -u, -g or -G")
	o.Flag(&real, 'r', "real", "print the real ID instead of the effective ID")
	o.Flag(&zero, 'z', "zero", "end with a NUL, not a newline")
	users, err := o.Parse()
	if err != nil {
		return err
	}
	chosen := lists.Count([]bool{onlyUser, onlyGroup, allGroups}, func(option bool) bool { return option })
	switch {
	case chosen > 1:
		return cli.ExitWith(cli.ExitFailure, errors.New("use only one of -u, -g and -G"))
	case chosen == 0 && (name || real || zero):
		return cli.ExitWith(cli.ExitFailure, errors.New("-n and -r need -u, -g or -G"))
	}
	var names owner.Names
	end := "\n"
	if zero {
		end = "\x00"
	}
	return eachPerson(users, c, func(_ string, p person) {
		if real {
			p.euid, p.egid = p.uid, p.gid
		}
		show := func(lookUp func(uint32) string, ids ...uint32) string {
			var texts []string
			for _, id := range ids {
				if name {
					texts = append(texts, lookUp(id))
				} else {
					texts = append(texts, strconv.FormatUint(uint64(id), 10))
				}
			}
			return strings.Join(texts, " ")
		}
		switch {
		case onlyUser:
			fmt.Fprint(c.Out, show(names.User, p.euid), end)
		case onlyGroup:
			fmt.Fprint(c.Out, show(names.Group, p.egid), end)
		case allGroups:
			fmt.Fprint(c.Out, show(names.Group, p.groups...), end)
		default:
			fmt.Fprintln(c.Out, p.all(&names))
		}
	})
}

func (p person) all(names *owner.Names) string {
	with := func(id uint32, name string) string {
		if name == strconv.FormatUint(uint64(id), 10) {
			return name
		}
		return fmt.Sprintf("%d(%s)", id, name)
	}
	text := "uid=" + with(p.uid, names.User(p.uid)) + " gid=" + with(p.gid, names.Group(p.gid))
	if p.euid != p.uid {
		text += " euid=" + with(p.euid, names.User(p.euid))
	}
	if p.egid != p.gid {
		text += " egid=" + with(p.egid, names.Group(p.egid))
	}
	groups := lists.Map(p.groups, func(gid uint32) string { return with(gid, names.Group(gid)) })
	return text + " groups=" + strings.Join(groups, ",")
}

// eachPerson calls use for every user named, or for this process.
func eachPerson(users []string, c *cli.Call, use func(name string, p person)) error {
	if len(users) == 0 {
		p, err := self()
		if err != nil {
			return err
		}
		use("", p)
	}
	for _, name := range users {
		p, err := lookUp(name)
		if err != nil {
			c.Warn(fmt.Errorf("cannot find user %s", name))
			continue
		}
		use(name, p)
	}
	return nil
}

func self() (person, error) {
	p := person{uid: uint32(os.Getuid()), euid: uint32(os.Geteuid()), gid: uint32(os.Getgid()), egid: uint32(os.Getegid())}
	p.groups = []uint32{p.egid}
	others, err := os.Getgroups()
	for _, gid := range others {
		p.groups = lists.AppendNew(p.groups, uint32(gid))
	}
	return p, err
}

func lookUp(name string) (person, error) {
	uid, err := owner.UserID(name)
	if err != nil {
		return person{}, err
	}
	db, err := account.Read(os.DirFS("/"))
	if err != nil {
		return person{}, err
	}
	u, err := db.FindUID(uid)
	return person{uid: uid, euid: uid, gid: u.GID, egid: u.GID, groups: db.GroupsOf(u)}, err
}

// Whoami prints the name of the user whose rights the process has.
func Whoami(c *cli.Call) error {
	if err := c.Options("", "whoami").ParseNone(); err != nil {
		return err
	}
	var names owner.Names
	fmt.Fprintln(c.Out, names.User(uint32(os.Geteuid())))
	return nil
}

// Groups prints the names of the groups that users are in.
func Groups(c *cli.Call) error {
	users, err := c.Options("[USER...]", "groups\ngroups core").Parse()
	if err != nil {
		return err
	}
	var names owner.Names
	return eachPerson(users, c, func(name string, p person) {
		if name != "" {
			fmt.Fprint(c.Out, name, " : ")
		}
		fmt.Fprintln(c.Out, strings.Join(lists.Map(p.groups, names.Group), " "))
	})
}
