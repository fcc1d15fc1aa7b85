package plan

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// Strays returns what no config has put on the node, and what widens the access that a group gives: rules of the firewall
// and of sudo, and administrators. A repair leaves them, because they may be somebody's only way in. files has their possible paths.
func (s Survey) Strays(files []string) []Drift {
	var f Findings
	layers := append(slices.Clone(s.Others), s.Layer)
	setsFirewall := slices.ContainsFunc(slices.Collect(maps.Keys(s.Layer.Record.Written)), rules.IsFile)
	setsUsers := len(s.Layer.Record.Users) > 0
	for _, name := range files {
		isConcerned := setsFirewall && rules.IsFile(name) || setsUsers && path.Dir(name) == "/etc/sudoers.d"
		isWritten := slices.ContainsFunc(layers, func(l Layer) bool { return l.Record.Written[name] != "" })
		inImage, _ := Image{}.Lookup(name) // it never fails
		if isConcerned && !isWritten && inImage.Kind == change.Absent {
			f.add(s, FileDrift, name, "was added")
		}
	}
	if !setsUsers {
		return f.Drift
	}
	for _, user := range s.administrators() {
		isListed := slices.ContainsFunc(layers, func(l Layer) bool { return slices.Contains(l.Record.Users, user) })
		if !isListed && tableOf(Image{}, "/etc/passwd").Find(user) == nil {
			f.add(s, UserDrift, user, "was added as an administrator")
		}
	}
	return f.Drift
}

// administrators returns the users with root's ID, and the members of the groups that sudo admits.
func (s Survey) administrators() (users []string) {
	const uid, members = 2, 3 // fields of /etc/passwd and /etc/group
	for _, user := range tableOf(s.System, "/etc/passwd") {
		if len(user) > uid && user[uid] == "0" {
			users = append(users, user[0])
		}
	}
	for _, name := range []string{"sudo", "wheel"} {
		if group := tableOf(s.System, "/etc/group").Find(name); len(group) > members && group[members] != "" {
			users = append(users, strings.Split(group[members], ",")...)
		}
	}
	return users
}
