//go:build !client

package provision

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

const (
	shadowFile = "/etc/shadow"
	fieldHash  = 1
)

func readShadow(files plan.System) (change.Entry, account.Table) {
	file, _ := files.Lookup(shadowFile) // what cannot be read has no password
	return file, account.ParseTable(string(file.Data))
}

func hasPassword(entry []string) bool {
	return len(entry) > fieldHash && strings.HasPrefix(entry[fieldHash], "$")
}

// withdrawnPasswords returns those that the settings before have set, and those after do not. One
// that has been changed on the node is not among them.
func withdrawnPasswords(files plan.System, before, after []plan.AccountSetting) (withdrawn []plan.AccountSetting) {
	_, table := readShadow(files)
	for _, s := range before {
		stays := slices.ContainsFunc(after, func(other plan.AccountSetting) bool { return other.User == s.User && other.Key == s.Key })
		entry := table.Find(s.User)
		isIntact := hasPassword(entry) && entry[fieldHash] == strings.TrimSpace(s.Value)
		if s.Key == "passwordHash" && !stays && isIntact {
			withdrawn = append(withdrawn, s)
		}
	}
	return withdrawn
}

// locking returns the change that locks some of withdrawnPasswords, if there are any.
func locking(files plan.System, withdrawn []plan.AccountSetting) []change.Change {
	if len(withdrawn) == 0 {
		return nil
	}
	old, table := readShadow(files)
	for _, s := range withdrawn {
		table.Find(s.User)[fieldHash] = "!"
	}
	locked := old
	locked.Data = []byte(table.String())
	return []change.Change{{Path: shadowFile, Old: old, New: locked}}
}

func (n *Node) lockPasswords(pending *plan.Overlay, withdrawn []plan.AccountSetting) {
	pending.Add(locking(pending, withdrawn))
	for _, s := range withdrawn {
		n.logf("locking the password of %s, which no config sets any more", s.User)
	}
}

// lockUnlessLast is lockPasswords if an administrator can still log in afterwards, which it reports.
func (n *Node) lockUnlessLast(pending *plan.Overlay, withdrawn []plan.AccountSetting) bool {
	_, table := readShadow(pending)
	passwords := len(slices.DeleteFunc(table, func(entry []string) bool { return !hasPassword(entry) }))
	loginRemains := keyFiles{pending}.count(n.Host.Root) > 0 || passwords > len(withdrawn)
	mayLock := loginRemains || n.allowsLockout(pending.Changes)
	if mayLock && n.checkFurtherAccess(pending.Changes, locking(pending, withdrawn)) == nil {
		n.lockPasswords(pending, withdrawn)
		return true
	}
	for _, s := range withdrawn {
		n.logf("warning: no config sets the password of %s any more, but it is the node's last login", s.User)
	}
	return false
}

// takePasswords comes AFTER takeKeys, which may add the login that replaces a password.
func (r *refresh) takePasswords() {
	wanted := r.next.Record.Accounts
	if r.superseded {
		wanted = slices.Concat(wanted, r.own.Record.Accounts)
	}
	withdrawn := withdrawnPasswords(&r.pending, r.last.Record.Accounts, wanted)
	if !r.lockUnlessLast(&r.pending, withdrawn) { // a later config may change or lock them
		r.next.Record.Accounts = slices.Concat(r.next.Record.Accounts, withdrawn)
	}
}
