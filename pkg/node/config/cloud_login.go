package config

import (
	"cmp"
	"crypto/sha256"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/go-crypt/x/yescrypt"

	"github.com/corebox-os/corebox/pkg/base/account/password"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// maxPlainPasswords bounds the time that hashing takes.
const maxPlainPasswords = 32

// defaultAccount returns the account that top-level keys and passwords are for. A document may
// name another than core, which then gets core's rights, as on a distribution's cloud image.
func (c cloud) defaultAccount(root *node) *node {
	entry := root.NewMap()
	info := root.Get("system_info")
	if c.section(info, "default_user", "distro") && c.Expect(info.Get("default_user"), document.Map) {
		entry = info.Get("default_user")
	}
	if given := root.Get("user"); given != nil && given.Kind == document.Map {
		for _, field := range given.Children {
			entry.Set(field.Name, field)
		}
	} else if given != nil {
		entry.Set("name", given)
	}
	if entry.Empty() {
		return root.NewScalar(DefaultUser)
	}
	name := cmp.Or(entry.Get("name"), entry.NewScalar(DefaultUser))
	c.userEntry(entry.Set("name", name))
	c.defaultUser = name.Text
	builtIn := name.Text == DefaultUser || name.Text == "root"
	if !builtIn && entry.Get("groups") == nil && entry.Get("sudo") == nil {
		addUnique(c.user(name), "groups", names(name.NewScalar("adm docker systemd-journal"))...)
	}
	if !builtIn && entry.Get("sudo") == nil {
		addUnique(c.user(name), "groups", name.NewScalar("wheel"))
	}
	return name
}

// defaultKeys gives the top-level keys to the default user and, if asked, to root.
func (c cloud) defaultKeys(root, name *node) {
	keys := append(oneOrMore(root.Get("ssh_authorized_keys")), c.importKeys(root.Get("ssh_import_id"))...)
	if len(keys) == 0 {
		return
	}
	addUnique(c.user(keys[0].NewScalar(name.Text)), "sshAuthorizedKeys", keys...)
	if disable := root.Get("disable_root"); disable != nil && !c.Bool(disable) {
		addUnique(c.user(disable.NewScalar("root")), "sshAuthorizedKeys", keys...)
	}
}

// importKeys downloads the keys that accounts of GitHub or Launchpad publish.
func (c cloud) importKeys(ids *node) (keys []*node) {
	for _, id := range names(ids) {
		service, account, named := strings.Cut(c.Text(id), ":")
		if !named {
			service, account = "lp", service
		}
		var location string
		switch service {
		case "gh":
			location = "https://github.com/" + url.PathEscape(account) + ".keys"
		case "lp":
			location = "https://launchpad.net/~" + url.PathEscape(account) + "/+sshkeys"
		default:
			c.Errorf(id.At, "expected gh:USER or lp:USER")
			continue
		}
		if c.Fetch == nil {
			c.partial = true
			c.Warnf(id.At, "remote content is not checked offline")
			continue
		}
		text, err := c.Fetch(Request{URL: location, Limit: 1 << 20, Transport: c.transport})
		if err != nil {
			c.Errorf(id.At, "%v", err)
		} else if strings.TrimSpace(string(text)) == "" {
			c.Errorf(id.At, "%s publishes no SSH key", id.Text)
		} else {
			keys = append(keys, id.NewScalar(string(document.Normalize(text))))
		}
	}
	return keys
}

// passwords reads password and chpasswd, whose values may be hashes or plain text.
func (c cloud) passwords(root, defaultUser *node) {
	set := func(name, value *node, isHash bool) {
		c.user(name).Set("passwordHash", c.hashed(name.Text, value, isHash))
	}
	if given := root.Get("password"); c.Text(given) != "" {
		set(given.NewScalar(defaultUser.Text), given, looksHashed(given.Text))
	}
	change := root.Get("chpasswd")
	if !c.section(change, "expire", "list", "users") {
		return
	}
	if expire := change.Get("expire"); c.Bool(expire) {
		c.Warnf(expire.At, "has no effect: passwords do not expire; change yours with passwd")
	}
	for _, entry := range oneOrMore(change.Get("list")) {
		for line := range strings.Lines(c.Text(entry)) {
			name, value, ok := strings.Cut(strings.TrimSpace(line), ":")
			switch {
			case name == "" && !ok:
			case !ok || value == "":
				c.Errorf(entry.At, "expected lines of the form USER:PASSWORD")
			case value == "R" || value == "RANDOM":
				c.refuse(entry, noRandomPassword)
			case c.defines(entry.NewScalar(name)):
				set(entry.NewScalar(name), entry.NewScalar(value), looksHashed(value))
			}
		}
	}
	for _, entry := range c.Items(change.Get("users")) {
		if !c.section(entry, "name", "password", "type") || !c.require(entry, "name") {
			continue
		}
		switch kind := entry.Get("type"); c.Text(kind) {
		case "", "hash", "text":
			if c.require(entry, "password") && c.defines(entry.Get("name")) {
				set(entry.Get("name"), entry.Get("password"), kind.Value() != "text")
			}
		case "RANDOM":
			c.refuse(kind, noRandomPassword)
		default:
			c.Errorf(kind.At, "expected hash or text")
		}
	}
}

const noRandomPassword = "random passwords; give a hash from 'openssl passwd -6'"

// defines reports whether a user exists, and warns otherwise: setting a password must
// not create an account.
func (c cloud) defines(name *node) bool {
	listed := slices.ContainsFunc(oneOrMore(c.out.Get("passwd").Get("users")), func(u *node) bool { return u.Get("name").Value() == name.Text })
	if !listed && name.Text != "root" && name.Text != DefaultUser {
		c.Warnf(name.At, "has no effect: there is no user %.40s; the default user is %s, unless 'user:' names another", name.Text, DefaultUser)
		return false
	}
	return true
}

func looksHashed(text string) bool {
	return regexp.MustCompile(`^\$(1|2[aby]|5|6|y)(\$.+){2}`).MatchString(text)
}

// hashed returns the hash of a password. Its salt comes from the document, so that applying
// that again changes nothing.
func (c cloud) hashed(user string, value *node, isHash bool) *node {
	if isHash {
		return value
	}
	c.plainPasswords++
	if c.plainPasswords > maxPlainPasswords || len(value.Text) > password.MaxLength {
		c.Errorf(value.At, "at most %d passwords of %d bytes may be plain text; give hashes", maxPlainPasswords, password.MaxLength)
		return nil
	}
	salt := sha256.Sum256([]byte(user + "\x00" + c.salt))
	hash, err := yescrypt.Hash([]byte(value.Text), append([]byte("$y$j9T$"), yescrypt.Encode64(salt[:16])...))
	if err != nil {
		c.Errorf(value.At, "cannot hash the password: %v", err)
	}
	return value.NewScalar(string(hash))
}
