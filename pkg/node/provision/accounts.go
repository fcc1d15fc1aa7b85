//go:build !client

package provision

import (
	"fmt"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// Accounts are a node's account files, for editing.
type Accounts struct {
	Passwd, Group, Shadow account.Table
}

// EditAccounts changes the account files below root in one transaction, apart from the applied
// config. The keys that a config gave to a user follow a new name, and go with the account.
// renamed maps old names to new ones, and may be nil. It refuses to take away the last administrator.
func EditAccounts(root string, renamed map[string]string, edit func(*Accounts) error) error {
	n := &Node{Root: root, Host: source.Host{Root: os.DirFS(root)}}
	return n.locked(func() error {
		if n.undoLog().Open() {
			return errOnTrial
		}
		var a Accounts
		names := []string{"/etc/passwd", "/etc/group", "/etc/shadow"}
		tables := []*account.Table{&a.Passwd, &a.Group, &a.Shadow}
		files := make([]change.Entry, len(names))
		for i, name := range names {
			file, err := n.tree().Lookup(name)
			if err != nil {
				return err
			}
			if file.Kind != change.File {
				return fmt.Errorf("%s is not a regular file", name)
			}
			files[i], *tables[i] = file, account.ParseTable(string(file.Data))
		}
		before := n.accessAfter(nil) // an edit may move a home directory
		if err := edit(&a); err != nil {
			return err
		}
		changes, err := n.keyChanges(account.ParseTable(string(files[0].Data)), a.Passwd, renamed)
		if err != nil {
			return err
		}
		for i, old := range files {
			edited := old
			edited.Data = []byte(tables[i].String())
			if !edited.Equal(old) {
				changes = append(changes, change.Change{Path: names[i], Old: old, New: edited})
			}
		}
		if loss := before.Loss(n.accessAfter(n.withoutMissingShells(changes))); loss != nil && !n.allowsLockout(nil) {
			return fmt.Errorf("no administrator could log in afterwards: %w; "+
				"first give another one SSH access or, for a node without logins, create %s", loss, allowLockoutFile)
		}
		if err := n.undoLog().Apply(changes); err != nil {
			return err
		}
		return n.undoLog().Commit()
	})
}

// withoutMissingShells returns changes as sshd takes them: a new shell that does not exist admits nobody.
func (n *Node) withoutMissingShells(changes []change.Change) []change.Change {
	const fieldShell = 6
	at := slices.IndexFunc(changes, func(c change.Change) bool { return c.Path == "/etc/passwd" })
	if at < 0 {
		return changes
	}
	before, after := account.ParseTable(string(changes[at].Old.Data)), account.ParseTable(string(changes[at].New.Data))
	for _, entry := range after {
		if len(entry) <= fieldShell || entry[fieldShell] == "" {
			continue
		}
		old := before.Find(entry[0])
		isNew := len(old) <= fieldShell || old[fieldShell] != entry[fieldShell]
		if info, err := os.Stat(n.path(entry[fieldShell])); isNew && (err != nil || info.IsDir()) {
			entry[fieldShell] = "/usr/bin/nologin"
		}
	}
	changes = slices.Clone(changes)
	changes[at].New.Data = []byte(after.String())
	return changes
}

// keyChanges leaves no key file under a name that is gone, where a later user would inherit it.
func (n *Node) keyChanges(before, after account.Table, renamed map[string]string) (changes []change.Change, err error) {
	for _, entry := range before {
		name := entry[0]
		if before.Find(name) == nil || after.Find(name) != nil {
			continue
		}
		keys, err := n.tree().Lookup(plan.KeysDir + "/" + name)
		if err != nil {
			return nil, err
		}
		if keys.Kind != change.Absent {
			changes = append(changes, change.Change{Path: plan.KeysDir + "/" + name, Old: keys})
		}
		if renamed[name] == "" {
			continue
		}
		target := plan.KeysDir + "/" + renamed[name]
		stale, err := n.tree().Lookup(target)
		if err != nil {
			return nil, err
		}
		if !stale.Equal(keys) {
			changes = append(changes, change.Change{Path: target, Old: stale, New: keys})
		}
	}
	return changes, nil
}
