//go:build !client

package provision

import (
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// refusedFile records what was installed for a config that was refused. It stands in for the
// record of an applied config until there is one, so that the next plan takes those keys back.
const refusedFile = stateDir + "/refused.json"

// refusedRecord returns the zero value if no config was refused.
func (n *Node) refusedRecord() (plan.Record, change.Entry, error) {
	return lookupRecord[plan.Record](n.tree(), refusedFile)
}

// admitOwner installs the valid SSH keys of a config that could not be applied, with their
// accounts, so that the owner can log in and correct it.
func (b *boot) admitOwner(c *config.Config) error {
	previous, old, err := b.refusedRecord()
	if err != nil {
		return err
	}
	planFor := func(users []types.PasswdUser) (plan.Plan, bool) {
		var report document.Report
		p := plan.Make(accountsOnly(users), plan.Node{System: system{b.tree()}, Applied: previous}, &report)
		return p, !report.Failed()
	}
	var users []types.PasswdUser
	var names []string
	for _, login := range admissible(c) {
		for _, user := range forms(login) {
			if _, ok := planFor(append(users, user)); ok {
				users, names = append(users, user), append(names, user.Name)
				break
			}
		}
	}
	if len(users) == 0 && old.Kind == change.Absent {
		return nil
	}
	p, ok := planFor(users)
	if !ok {
		return errors.New("cannot remove the SSH keys of the config that was refused before")
	}
	record, err := json.Marshal(p.Record)
	if err != nil {
		return err
	}
	if err := b.commit(append(p.Changes, change.Change{Path: refusedFile, Old: old, New: change.NewFile(0o600, string(record))})); err != nil {
		return err
	}
	b.admitted = names
	return nil
}

// admissible leaves out ordinary users if the config has settings for sshd. Those are not
// applied, and may be what confines such a user to SFTP or to a tunnel.
func admissible(c *config.Config) []config.Login {
	const most = 32 // each takes a plan
	confines := slices.ContainsFunc(c.Storage.Files, func(f types.File) bool { return strings.HasPrefix(f.Path, "/etc/ssh/sshd_config") })
	var admins, others []config.Login
	for _, login := range c.Logins() {
		shell := ""
		if login.User.Shell != nil {
			shell = path.Base(*login.User.Shell)
		}
		switch {
		case shell == "nologin" || shell == "false":
		case login.Admin:
			admins = append(admins, login)
		case !confines:
			others = append(others, login)
		}
	}
	logins := append(admins, others...)
	return logins[:min(len(logins), most)]
}

// forms returns the account to try first, and the one to fall back on. An ID cannot be changed
// later, so it is kept if it can be. Passwords and other groups wait for a valid config.
func forms(login config.Login) []types.PasswdUser {
	given := login.User
	least := types.PasswdUser{Name: given.Name, SSHAuthorizedKeys: given.SSHAuthorizedKeys}
	if login.Admin && given.Name != "root" {
		least.Groups = []types.Group{"wheel"}
	}
	full := least
	full.UID, full.System, full.HomeDir, full.NoUserGroup = given.UID, given.System, given.HomeDir, given.NoUserGroup
	inUsers := least // for a name that a system group has
	inUsers.NoUserGroup = new(true)
	return []types.PasswdUser{full, least, inUsers}
}

func accountsOnly(users []types.PasswdUser) *config.Config {
	c := new(config.Config)
	c.Passwd.Users = users
	return c
}
