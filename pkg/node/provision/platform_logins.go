//go:build !client

package provision

import (
	"bytes"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// Most platforms give the SSH keys and the host name as metadata, which no config touches. Proxmox
// gives them as user data, so a first boot applies them as a part of the config, and the owner's
// next config would undo them. The functions here carry them over into that config.

func loadOffline(text []byte) *config.Config {
	return config.Load("", text, config.Options{}, new(document.Report))
}

// keepPlatformLogins adds the platform's keys and host name to a config that the owner applies in
// place of previous. It returns what it has added, for applied.Later.
func (n *Node) keepPlatformLogins(d Document, c *config.Config, previous *applied) (kept []string, err error) {
	last, _, err := n.offer()
	if err != nil {
		return nil, err
	}
	user, vendor := config.SplitVendorData(last.Document)
	scope := config.ScopeOf(user)
	besideSnippet := scope == config.ScopeLogin && config.IsNative(vendor)
	isPlatforms := scope == config.ScopeGenerated || besideSnippet
	ownUser, ownVendor := config.SplitVendorData(d.Text)
	editsUserData := ownVendor != nil || config.ScopeOf(d.Text) == scope // it has come from `nodectl config show`
	if isPlatforms && ownVendor != nil && config.ScopeOf(ownUser) == scope {
		return n.leaveShownKeys(c, configGrants(loadOffline(ownUser)), configGrants(loadOffline(ownVendor)), last, previous.Later), nil
	}
	if !isPlatforms || editsUserData {
		return nil, nil
	}
	logins := loadOffline(user)
	lastResort := slices.DeleteFunc(last.PlatformKeys, func(g grant) bool { return g.Home })
	grants := slices.Concat(configGrants(logins), lastResort)
	if last.RefusedKeys {
		vendors := configGrants(loadOffline(vendor))
		isOnlyVendors := func(g grant) bool {
			isOtherUsers := g.User != config.DefaultUser && g.User != logins.DefaultUser
			return !hasKey(grants, g) && (isOtherUsers || hasKey(vendors, g))
		}
		grants = slices.Concat(slices.DeleteFunc(last.Keys, isOnlyVendors), lastResort)
	}
	kept = n.keepHostname(c, logins, *previous)
	if replacesKeys(configGrants(c), grants, configGrants(loadOffline(vendor))) {
		for _, g := range grants {
			if (keyFiles{n.after(nil)}).has(g) && !hasKey(configGrants(c), g) {
				n.logf("warning: the config's keys revoke the platform's SSH key for %s; to keep it, list it too: %s", g.User, g.Line)
			}
		}
		return kept, nil
	}
	for _, g := range grants {
		if n.keepKey(c, g, &previous.Record) {
			n.logf("keeping the platform's SSH key for %s; to revoke it, remove it at the platform: %s", g.User, g.Line)
			kept = append(kept, g.Line)
		}
	}
	return kept, nil
}

// leaveShownKeys is for a config from `nodectl config show`, whose user data is a copy of the platform's.
// The keys in that stay the platform's to withdraw, unless the owner's part lists them too.
func (n *Node) leaveShownKeys(c *config.Config, shown, owners []grant, last offer, later []string) (kept []string) {
	for _, g := range shown {
		isOffered := hasKey(last.grants(), g)
		wasOffered := isOffered || slices.Contains(later, g.Line)
		if hasKey(owners, g) || !wasOffered {
			continue
		}
		kept = append(kept, g.Line)
		if isOffered {
			continue
		}
		n.logf("not adding an SSH key for %s, because the platform has withdrawn it: %s", g.User, g.Line)
		for i := range c.Passwd.Users {
			u := &c.Passwd.Users[i]
			u.SSHAuthorizedKeys = slices.DeleteFunc(u.SSHAuthorizedKeys, func(line types.SSHAuthorizedKey) bool { return string(line) == g.Line })
		}
	}
	return kept
}

// replacesKeys reports whether a config lists the keys of the default user itself, and so revokes the
// platform's others. It does not if it continues a list that the vendor data had beside them.
func replacesKeys(own, platform, vendor []grant) bool {
	own = slices.DeleteFunc(own, func(g grant) bool {
		return g.User != config.DefaultUser && !slices.ContainsFunc(platform, func(other grant) bool { return other.User == g.User })
	})
	continuesVendor := slices.ContainsFunc(own, func(g grant) bool { return hasKey(vendor, g) })
	return len(own) > 0 && !continuesVendor
}

// keepKey adds a key in the forms that the node has now, so one that the owner has removed stays out.
func (n *Node) keepKey(c *config.Config, g grant, previous *plan.Record) bool {
	name := plan.KeysDir + "/" + g.User
	lines := source.Lines(string(keyFiles{n.after(nil)}.entry(name).Data))
	lines = slices.DeleteFunc(lines, func(line string) bool { return keyOf(line) != keyOf(g.Line) })
	isListed := slices.ContainsFunc(configGrants(c), func(own grant) bool { return own.User == g.User && keyOf(own.Line) == keyOf(g.Line) })
	if len(lines) == 0 || isListed || setsFile(c, name) {
		return false
	}
	i := slices.IndexFunc(c.Passwd.Users, func(u types.PasswdUser) bool { return u.Name == g.User })
	if i < 0 {
		i = len(c.Passwd.Users)
		c.Passwd.Users = append(c.Passwd.Users, types.PasswdUser{Name: g.User})
		// A user of both configs would lose the groups that this one does not list.
		previous.Users = slices.DeleteFunc(previous.Users, func(user string) bool { return user == g.User })
	}
	u := &c.Passwd.Users[i]
	u.SSHAuthorizedKeys = append(u.SSHAuthorizedKeys, types.SSHAuthorizedKey(strings.Join(lines, "\n")))
	return u.ShouldExist == nil || *u.ShouldExist
}

// keepHostname leaves the name as it is, unless it has come from a config that the owner applied.
func (n *Node) keepHostname(c, logins *config.Config, previous applied) (kept []string) {
	const hostsFile = "/etc/hosts"
	if !setsFile(logins, hostnameFile) || setsFile(c, hostnameFile) {
		return nil
	}
	files := keyFiles{n.after(nil)}
	now, name := files.entry(hostnameFile), logins.Contents[hostnameFile]
	isFromConfig := now.Fingerprint() == previous.Record.Written[hostnameFile] && !slices.Contains(previous.Later, hostnameFile)
	if _, isOwned := previous.Record.Original[hostnameFile]; !isOwned {
		return nil
	}
	if !isFromConfig && len(now.Data) > 0 {
		name = now.Data
	}
	file := hostnameOf()
	file.Contents.Source = new("")
	c.Storage.Files = append(c.Storage.Files, file)
	c.Contents[hostnameFile] = name

	line := logins.Appended[hostsFile]
	if len(line) == 0 || setsFile(c, hostsFile) || !bytes.Contains(previous.Record.Appended[hostsFile], line) {
		return []string{hostnameFile}
	}
	c.Storage.Files = append(c.Storage.Files, types.File{Node: types.Node{Path: hostsFile}})
	c.Appended[hostsFile] = line
	return []string{hostnameFile, hostsFile}
}
