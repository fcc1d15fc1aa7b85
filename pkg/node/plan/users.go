package plan

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// KeysDir holds the SSH keys that a config gives to each user.
const KeysDir = "/etc/ssh/authorized_keys.d"

func (p *planner) userEntry(at locator, u types.PasswdUser) {
	if !valueOr(u.ShouldExist, true) {
		// The user's group stays, and keeps the ID from going to a new user with the old files.
		p.checkDeletable(at, "/etc/passwd", u.Name)
		p.passwd.Delete(u.Name)
		p.shadow.Delete(u.Name)
		p.setGroups(u.Name, nil)
		return
	}
	p.record.Users = append(p.record.Users, u.Name)
	entry := p.passwd.Find(u.Name)
	needsHome := entry == nil || u.HomeDir != nil
	switch {
	case entry == nil:
		entry = p.newUser(at, u)
	case len(entry) <= fieldShell:
		p.Errorf(at("name"), "the entry of %s in /etc/passwd is malformed", u.Name)
		return
	case u.UID != nil && *u.UID != number(entry[fieldID]):
		p.Errorf(at("uid"), "user %s exists with ID %s, which cannot be changed", u.Name, entry[fieldID])
	case p.InService && valueOr(u.HomeDir, "") != "":
		p.warnOfOldHome(at("homeDir"), entry[fieldHome], *u.HomeDir)
	}
	p.setField(at("gecos"), &entry[fieldComment], u.Gecos)
	p.setField(at("homeDir"), &entry[fieldHome], u.HomeDir)
	p.setField(at("shell"), &entry[fieldShell], u.Shell)
	p.userGroups(at, u, entry)
	p.password(at("passwordHash"), u)
	p.keys(at, u)
	if needsHome && !isTrue(u.NoCreateHome) {
		if home, ok := p.place(at("homeDir"), entry[fieldHome], true); ok && p.lookup(at("homeDir"), home).Kind == change.Absent {
			p.wanted[home] = change.Entry{Kind: change.Directory, Mode: 0o700, UID: number(entry[fieldID]), GID: number(entry[fieldGID])}
		}
	}
	shell := valueOr(u.Shell, "")
	if shell == "" || path.Base(shell) == "nologin" {
		return
	}
	if !path.IsAbs(shell) || p.lacks(at("shell"), shell) {
		p.Errorf(at("shell"), "the image has no %s; use /bin/bash or /bin/sh", shell)
	}
}

// warnOfOldHome stands in for Ignition's move of a home, which a revert could not undo.
func (p *planner) warnOfOldHome(at position, old, next string) {
	quiet := *p
	quiet.Report = new(document.Report) // a home such as /dev/null is no error
	from, found := quiet.resolve(at, old, true)
	to, _ := quiet.resolve(at, next, true)
	if found && from != to && quiet.lookup(at, from).Kind == change.Directory {
		p.Warnf(at, "the files in %s are not moved to %s; move them yourself, with .ssh", old, next)
	}
}

func (p *planner) newUser(at locator, u types.PasswdUser) []string {
	uid, gid := p.newID(at("uid"), p.passwd, u.UID, isTrue(u.System)), "100" // users
	if valueOr(u.PrimaryGroup, "") == "" && !isTrue(u.NoUserGroup) {
		if p.group.Find(u.Name) == nil {
			gid = uid
			if p.group.FindID(number(gid)) != nil {
				gid = p.newID(at("uid"), p.group, nil, isTrue(u.System))
			}
			p.group = append(p.group, []string{u.Name, "x", gid, ""})
		} else if tableOf(p.Image, "/etc/group").Find(u.Name) != nil && u.Name != "core" {
			p.Errorf(at("name"), "%s is a system group; name a primary group for this user", u.Name)
		}
		gid = p.group.Find(u.Name)[fieldID]
	}
	entry := []string{u.Name, "x", uid, gid, "", "/var/home/" + u.Name, "/usr/bin/sh"}
	p.passwd = append(p.passwd, entry)
	return entry
}

func (p *planner) setField(at position, field, value *string) {
	if text := valueOr(value, ""); strings.Contains(text, ":") || strings.ContainsFunc(text, unicode.IsControl) {
		p.Errorf(at, "must not contain a colon, a line break or a control character")
	} else if text != "" {
		*field = text
	}
}

// userGroups sets the listed groups. Those that the image gives the user are kept, so that
// core with groups: [docker] can still become root.
func (p *planner) userGroups(at locator, u types.PasswdUser, entry []string) {
	if name := valueOr(u.PrimaryGroup, ""); name != "" {
		if group := p.findGroup(at("primaryGroup"), name); group != nil {
			entry[fieldGID] = group[fieldID]
		}
	}
	if len(u.Groups) == 0 && !slices.Contains(p.Applied.Users, u.Name) {
		return
	}
	var groups []string
	for i, name := range u.Groups {
		if group := p.findGroup(at("groups."+strconv.Itoa(i)), string(name)); group != nil {
			groups = append(groups, group[fieldName])
		}
	}
	for _, standard := range tableOf(p.Image, "/etc/group") {
		if now := p.group.Find(standard[fieldName]); now != nil && slices.Contains(members(standard), u.Name) && slices.Contains(members(now), u.Name) {
			groups = append(groups, now[fieldName])
		}
	}
	p.setGroups(u.Name, groups)
}

func (p *planner) password(at position, u types.PasswdUser) {
	if p.shadow.Find(u.Name) == nil {
		p.shadow = append(p.shadow, strings.Split(u.Name+":!:::::::", ":"))
	}
	if u.PasswordHash == nil {
		return
	}
	hash := cmp.Or(strings.TrimSpace(*u.PasswordHash), "*")
	begins := func(prefix string) bool { return strings.HasPrefix(hash, prefix) }
	switch {
	case isUncheckable(hash):
		p.Warnf(at, "the password is locked, because only yescrypt and SHA-crypt hashes can be checked; make one with 'openssl passwd -6'")
		hash = "!" + hash
	case !slices.ContainsFunc([]string{"$y$", "$6$", "$5$", "!", "*"}, begins):
		p.Errorf(at, "not a yescrypt or SHA-crypt hash; make one with 'openssl passwd -6'")
	case hash[0] == '$' && !wholeHash(hash):
		p.Warnf(at, "the hash is incomplete, so no password matches it; make one with 'openssl passwd -6'")
	}
	p.setField(at, &p.shadow.Find(u.Name)[fieldHash], &hash)
}

// isUncheckable reports whether a hash is of a known kind that logins cannot check.
func isUncheckable(hash string) bool {
	return slices.ContainsFunc([]string{"$1$", "$2a$", "$2b$", "$2y$", "$7$", "$gy$"}, func(prefix string) bool { return strings.HasPrefix(hash, prefix) })
}

// wholeHash reports whether a hash has a salt, and a digest of the length that crypt(5) gives.
func wholeHash(hash string) bool {
	fields, length := strings.Split(hash, "$"), 43
	if fields[1] == "6" {
		length = 86
	}
	return len(fields) >= 4 && len(fields[len(fields)-1]) == length
}

func (p *planner) keys(at locator, u types.PasswdUser) {
	var text strings.Builder
	isBlank := func(key types.SSHAuthorizedKey) bool { return strings.TrimSpace(string(key)) == "" }
	hasOthers := slices.ContainsFunc(u.SSHAuthorizedKeys, func(key types.SSHAuthorizedKey) bool { return !isBlank(key) })
	for i, key := range u.SSHAuthorizedKeys {
		if isBlank(key) && hasOthers { // templates leave these
			p.Warnf(at("sshAuthorizedKeys."+strconv.Itoa(i)), "empty SSH key")
			continue
		}
		p.checkKeys(at("sshAuthorizedKeys."+strconv.Itoa(i)), string(key))
		text.WriteString(strings.TrimSpace(string(key)) + "\n")
	}
	if text.Len() > 0 {
		p.write(at("sshAuthorizedKeys"), KeysDir+"/"+u.Name, change.NewFile(0o644, text.String()))
	}
}

func (p *planner) checkKeys(at position, text string) {
	if strings.TrimSpace(text) == "" && !p.FailedAt(at) {
		p.Errorf(at, "empty SSH key")
	}
	for _, line := range KeyLines([]byte(text)) {
		if err := authorized.Check(line); err != nil {
			p.Errorf(at, "malformed SSH key: %v; expected the whole line of a .pub file", err)
			return
		}
		p.lintKeySources(at, line)
	}
}
