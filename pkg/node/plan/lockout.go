package plan

import (
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/coreos/ignition/v2/config/v3_5/types"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
)

// lintLockout warns of a config after which nobody could log in over SSH. A config that says
// nothing about logins is not reported, because the platform may supply a key.
func (p *planner) lintLockout() {
	p.lintSSHUnits()
	p.lintWayIn()
	p.lintLoginDirectories()
	users := p.config.Passwd.Users
	var keyed, withPassword, deleted []int
	for i, u := range users {
		switch {
		case !valueOr(u.ShouldExist, true):
			deleted = append(deleted, i)
		case p.hasKeys(u.Name):
			keyed = append(keyed, i)
		case strings.HasPrefix(valueOr(u.PasswordHash, ""), "$"):
			withPassword = append(withPassword, i)
		}
	}
	othersGiveAccess := p.Group != "" || p.InService || p.config.Partial || p.trustsCA() || p.hasUnlistedCoreKeys()
	if othersGiveAccess || slices.ContainsFunc(keyed, func(i int) bool { return p.hasShell(users[i].Name) }) {
		return
	}
	for _, i := range keyed {
		p.Lockoutf(p.entry("passwd.users", i)("shell"), "nobody can log in: %s has a key but no shell", users[i].Name)
	}
	core := slices.IndexFunc(users, func(u types.PasswdUser) bool { return u.Name == config.DefaultUser && u.Shell != nil })
	if core >= 0 && len(keyed) == 0 && !p.hasShell(config.DefaultUser) {
		p.Lockoutf(p.entry("passwd.users", core)("shell"), "nobody can log in: %s has no shell, and no other user has an SSH key", config.DefaultUser)
	}
	for _, i := range withPassword {
		p.Warnf(p.entry("passwd.users", i)("passwordHash"), "the password works only on the console: SSH needs a key, and the config has none; add ssh_authorized_keys")
	}
	for _, i := range deleted {
		if users[i].Name == config.DefaultUser {
			p.Lockoutf(p.entry("passwd.users", i)("shouldExist"), "nobody can log in: no other user has an SSH key")
		}
	}
}

func (p *planner) hasUnlistedCoreKeys() bool {
	return p.hasKeys(config.DefaultUser) && p.hasShell(config.DefaultUser)
}

// hasKeys reports whether the config gives a user an SSH key, in whichever file.
func (p *planner) hasKeys(user string) bool {
	entry := p.passwd.Find(user)
	if len(entry) <= fieldHome {
		return false
	}
	own, _ := p.resolveQuietly(entry[fieldHome]+"/.ssh/authorized_keys", false)
	_, inHome := p.origin[own]
	_, inEtc := p.origin[KeysDir+"/"+user]
	return inHome || inEtc
}

func (p *planner) hasShell(user string) bool {
	entry := p.passwd.Find(user)
	return len(entry) > fieldShell && !slices.Contains([]string{"nologin", "false"}, path.Base(entry[fieldShell]))
}

func (p *planner) trustsCA() bool {
	_, standard := p.origin["/etc/ssh/user_ca.pub"]
	return standard || p.mentions("TrustedUserCAKeys", "/var") || p.mentions("AuthorizedKeysFile", "/var")
}

// lintSSHUnits catches the recipes of systems on which sshd.socket starts the server.
func (p *planner) lintSSHUnits() {
	service, serviceSet := p.record.Enabled["sshd.service"]
	for i, u := range p.config.Systemd.Units {
		socket, socketSet := p.record.Enabled[u.Name]
		if u.Name != "sshd.socket" || !socketSet || u.Contents != nil {
			continue
		}
		at := p.entry("systemd.units", i)("name")
		switch serviceOff := serviceSet && !service; {
		case socket && serviceOff:
			p.Lockoutf(at, "nobody can log in: sshd.service is turned off, and there is no sshd.socket")
		case !socket && !serviceSet:
			p.Warnf(at, "the SSH server still runs: it is sshd.service")
		}
	}
}

// lintWayIn warns of a config that turns off sshd or the network, and opens no console.
func (p *planner) lintWayIn() {
	hasPassword := slices.ContainsFunc(p.shadow, func(entry []string) bool {
		return len(entry) > fieldHash && strings.HasPrefix(entry[fieldHash], "$")
	})
	usesSocket := p.record.Enabled["sshd.socket"] // see lintSSHUnits
	if hasPassword || usesSocket || p.mentions("--autologin", "/var") {
		return
	}
	for _, name := range []string{"sshd.service", "systemd-networkd.service"} {
		at, isWritten := p.origin[unitDir+name]
		isOff := isWritten && isMask(p.wanted[unitDir+name])
		on, set := p.record.Enabled[name]
		listed := slices.IndexFunc(p.config.Systemd.Units, func(u types.Unit) bool { return u.Name == name })
		if listed >= 0 && set && !on {
			at, isOff = p.entry("systemd.units", listed)("name"), true
		}
		if isOff {
			p.Lockoutf(at, "nobody can log in: %s is turned off, and no user has a password for the console", name)
		}
	}
}

// lintLoginDirectories checks the owner and mode of what sshd and a user's shell have to pass.
func (p *planner) lintLoginDirectories() {
	for _, dir := range []string{"/etc", "/etc/ssh", KeysDir, "/var", "/var/home"} {
		at, set := p.origin[dir]
		e := p.wanted[dir]
		usable := e.UID == 0 && e.Mode&0o022 == 0 && e.Mode&0o001 != 0
		if set && !usable {
			p.Warnf(at, "logins may fail: %s should belong to root and have mode 0755", dir)
		}
	}
	for _, entry := range p.passwd {
		if len(entry) > fieldHome {
			p.lintHome(entry[fieldName], number(entry[fieldID]), entry[fieldHome])
		}
	}
}

// lintHome applies sshd's rule for a user's own keys: nobody else can change them.
func (p *planner) lintHome(user string, uid int, home string) {
	keys, _ := p.resolveQuietly(home+"/.ssh/authorized_keys", false)
	if _, set := p.origin[keys]; !set {
		return
	}
	for _, name := range []string{keys, path.Dir(keys), path.Dir(path.Dir(keys))} {
		at, set := p.origin[name]
		e := p.wanted[name]
		foreign := e.UID != 0 && e.UID != uid
		othersCanWrite := foreign || e.Mode&0o022 != 0
		if set && othersCanWrite {
			p.Warnf(at, "sshd ignores the keys in %s: somebody other than %s can write to %s", keys, user, name)
		}
	}
}

// lintFlatcarOwner warns of a file in core's home that has the ID which core has on Flatcar.
func (p *planner) lintFlatcarOwner(at position, name string, e change.Entry) {
	const flatcarCore = 500
	if e.UID == flatcarCore && within(name, coreHome) && p.passwd.FindID(flatcarCore) == nil {
		p.Warnf(at, "no user has ID %d; give the owner as 'name: core'", flatcarCore)
	}
}

// lintKeySources warns of a host name in the option from= of a valid key.
func (p *planner) lintKeySources(at position, line string) {
	_, _, options, _, _ := ssh.ParseAuthorizedKey([]byte(line))
	for _, option := range options {
		patterns, isFrom := strings.CutPrefix(strings.ToLower(option), "from=")
		if !isFrom {
			continue
		}
		for pattern := range strings.SplitSeq(strings.Trim(patterns, `"`), ",") {
			if !strings.Contains(pattern, ":") && strings.ContainsFunc(pattern, unicode.IsLetter) {
				p.Warnf(at, "from=%.80s never matches, because sshd looks up no host names; use addresses", pattern)
			}
		}
	}
}
