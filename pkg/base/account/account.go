// Package account reads and writes the files that say who may use a node: passwd, group
// and shadow (passwd(5), group(5), shadow(5)). It is pure: what is on disk comes in as an
// fs.FS. login, sshd, passwd and become use it; a tool that only wants the name of a
// number uses os/user.
package account

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
)

// ErrUnknown is the error for a name that no file has.
var ErrUnknown = errors.New("no such user")

// A User is a line of passwd.
type User struct {
	Name     string
	UID, GID uint32
	Comment  string
	Home     string
	Shell    string // never empty: /bin/sh is the default
}

// A Group is a line of group.
type Group struct {
	Name    string
	GID     uint32
	Members []string // those whose primary group it is are not listed
}

// A Database is what passwd and group say together.
type Database struct {
	Users  []User
	Groups []Group
}

// Read reads etc/passwd and etc/group below root. A line that cannot be understood is passed over, as
// the C library does: one bad line must not lock everybody out.
func Read(root fs.FS) (*Database, error) {
	db := &Database{}
	err := eachLine(root, "etc/passwd", 7, func(f []string) {
		uid, err1 := parseID(f[2])
		gid, err2 := parseID(f[3])
		if err := errors.Join(err1, err2); err != nil {
			return
		}
		if f[6] == "" {
			f[6] = "/bin/sh"
		}
		db.Users = append(db.Users, User{f[0], uid, gid, f[4], f[5], f[6]})
	})
	if err != nil {
		return nil, err
	}
	err = eachLine(root, "etc/group", 4, func(f []string) {
		gid, err := parseID(f[2])
		if err != nil {
			return
		}
		members := strings.FieldsFunc(f[3], func(r rune) bool { return r == ',' })
		db.Groups = append(db.Groups, Group{f[0], gid, members})
	})
	return db, err
}

// Find returns the user with a name, or ErrUnknown.
func (db *Database) Find(name string) (User, error) {
	i := slices.IndexFunc(db.Users, func(u User) bool { return u.Name == name })
	if i < 0 {
		return User{}, fmt.Errorf("%w: %q", ErrUnknown, name)
	}
	return db.Users[i], nil
}

// FindUID returns the first user with a number, or ErrUnknown.
func (db *Database) FindUID(uid uint32) (User, error) {
	i := slices.IndexFunc(db.Users, func(u User) bool { return u.UID == uid })
	if i < 0 {
		return User{}, fmt.Errorf("%w: uid %d", ErrUnknown, uid)
	}
	return db.Users[i], nil
}

// GroupsOf returns the numbers of all groups that u is in, the primary one first.
func (db *Database) GroupsOf(u User) []uint32 {
	gids := []uint32{u.GID}
	for _, g := range db.Groups {
		if g.GID != u.GID && slices.Contains(g.Members, u.Name) {
			gids = append(gids, g.GID)
		}
	}
	return gids
}

func eachLine(root fs.FS, name string, fields int, use func([]string)) error {
	f, err := root.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	for lines := bufio.NewReader(f); ; {
		line, err := lines.ReadString('\n')
		line = strings.TrimSuffix(line, "\n")
		if f := strings.Split(line, ":"); len(f) == fields && f[0] != "" && !strings.HasPrefix(line, "#") {
			use(f)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func parseID(s string) (uint32, error) {
	id, err := strconv.ParseUint(s, 10, 32)
	return uint32(id), err
}
