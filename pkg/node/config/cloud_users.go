package config

import (
	"cmp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// DefaultUser is the image's login account, which gets keys that name no user.
const DefaultUser = "core"

func (c cloud) accounts(root *node) {
	defaultUser := c.defaultAccount(root)
	for _, n := range names(root.Get("users")) {
		if n.Kind == document.Map {
			onlyKeys := len(n.Children) == 1 && strings.HasSuffix(n.Children[0].Name, "keys")
			if onlyKeys || n.Get("name").Value() == "default" {
				n.Set("name", n.NewScalar(defaultUser.Text)) // as virt-install writes it
			}
			c.userEntry(n)
		} else if c.Text(n) != "default" {
			c.user(n)
		}
	}
	c.defaultKeys(root, defaultUser)
	c.passwords(root, defaultUser)
	for _, n := range names(root.Get("groups")) {
		if n.Kind != document.Map {
			c.group(n)
			continue
		}
		for _, members := range n.Children {
			group := members.NewScalar(members.Name)
			c.group(group)
			for _, member := range names(members) {
				addUnique(c.user(member), "groups", group)
			}
		}
	}
}

func (c cloud) user(name *node) *node { return findOrAdd(c.out, "passwd.users", "name", name) }

func (c cloud) group(name *node) { findOrAdd(c.out, "passwd.groups", "name", name) }

func (c cloud) userEntry(n *node) {
	c.underscores(n)
	// Widely copied examples have these, and cloud-init passes over them too.
	for _, stray := range [][2]string{
		{"home", "the key is homedir"}, {"password", "the keys are passwd and plain_text_passwd"},
		{"chpasswd", "it is a top-level key"}, {"ssh_pwauth", "it is a top-level key"}, {"selinux_user", "there is no SELinux"},
	} {
		given := n.Take(stray[0])
		isDefaultHome := stray[0] == "home" && given.Value() == "/home/"+n.Get("name").Value()
		if given != nil && !isDefaultHome {
			c.Warnf(given.At, "has no effect: %s", stray[1])
		}
	}
	c.section(n, "name", "gecos", "uid", "homedir", "shell", "system", "primary_group", "groups", "no_create_home", "no_user_group",
		"no_log_init", "passwd", "hashed_passwd", "plain_text_passwd", "lock_passwd", "ssh_authorized_keys", "ssh_import_id", "coreos_ssh_import_github", "sudo")
	if !c.require(n, "name") {
		return
	}
	user := c.user(n.Get("name"))
	for from, to := range map[string]string{
		"gecos": "gecos", "uid": "uid", "homedir": "homeDir", "shell": "shell", "system": "system", "primary_group": "primaryGroup",
		"no_create_home": "noCreateHome", "no_user_group": "noUserGroup", "no_log_init": "noLogInit",
	} {
		user.Set(to, n.Get(from))
	}
	groups := names(n.Get("groups"))
	for _, group := range slices.Concat(oneOrMore(n.Get("primary_group")), groups) {
		c.group(group) // cloud-init creates the groups that are missing
	}
	addUnique(user, "groups", groups...)
	addUnique(user, "sshAuthorizedKeys", oneOrMore(n.Get("ssh_authorized_keys"))...)
	addUnique(user, "sshAuthorizedKeys", c.importKeys(n.Get("ssh_import_id"))...)
	if account := n.Get("coreos_ssh_import_github"); account != nil {
		addUnique(user, "sshAuthorizedKeys", c.importKeys(account.NewScalar("gh:"+c.Text(account)))...)
	}
	user.Set("passwordHash", c.password(n))

	name := n.Get("name").Text
	for _, rule := range oneOrMore(n.Get("sudo")) {
		if !strings.EqualFold(c.Text(rule), "false") {
			path := rule.NewScalar("/etc/sudoers.d/90-" + strings.ReplaceAll(name, ".", "_"))
			c.file(path).Set("mode", rule.NewScalar("0440")).Append("append", inline(rule, name+" "+rule.Text+"\n"))
		}
	}
}

// password returns a user's hash. cloud-init locks it by default; coreos-cloudinit does not.
func (c cloud) password(user *node) *node {
	hash, lock := cmp.Or(user.Get("hashed_passwd"), user.Get("passwd")), user.Get("lock_passwd")
	if plain := user.Get("plain_text_passwd"); c.Text(plain) != "" {
		hash = c.hashed(user.Get("name").Text, plain, false)
	}
	if c.Bool(lock) {
		return lock.NewScalar("!" + c.Text(hash))
	}
	if hash != nil && lock == nil && !c.coreOS {
		c.Warnf(hash.At, "the password is locked; add 'lock_passwd: false' to use it")
		return hash.NewScalar("!" + c.Text(hash))
	}
	return hash
}

func oneOrMore(n *node) []*node {
	switch {
	case n.Empty():
		return nil
	case n.Kind == document.List:
		return n.Children
	}
	return []*node{n}
}

// names is oneOrMore that also splits a string at commas.
func names(n *node) []*node {
	if n.Empty() || n.Kind >= document.List {
		return oneOrMore(n)
	}
	return lists.Map(strings.Fields(strings.ReplaceAll(n.Text, ",", " ")), n.NewScalar)
}

// addUnique appends to a list in which Ignition allows no duplicates.
func addUnique(n *node, key string, values ...*node) {
	for _, value := range values {
		if !slices.ContainsFunc(oneOrMore(n.Get(key)), func(old *node) bool { return old.Text == value.Text }) {
			n.Append(key, value)
		}
	}
}
