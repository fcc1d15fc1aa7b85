//go:build !client

package provision

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/account"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

const (
	shadowFile = "/etc/shadow"
	fieldHash  = 1
)

// lockWithdrawn locks the passwords that the settings before have set, and those after do not. One
// that has been changed on the node stays.
func lockWithdrawn(files plan.System, before, after []plan.AccountSetting) []change.Change {
	old, _ := files.Lookup(shadowFile) // what cannot be read has no password
	table := account.ParseTable(string(old.Data))
	var changes []change.Change
	for _, s := range before {
		stays := slices.ContainsFunc(after, func(other plan.AccountSetting) bool { return other.User == s.User && other.Key == s.Key })
		entry := table.Find(s.User)
		if s.Key != "passwordHash" || stays || len(entry) <= fieldHash || entry[fieldHash] != strings.TrimSpace(s.Value) {
			continue
		}
		entry[fieldHash] = "!"
		locked := old
		locked.Data = []byte(table.String())
		changes = []change.Change{{Path: shadowFile, Old: old, New: locked}}
	}
	return changes
}
