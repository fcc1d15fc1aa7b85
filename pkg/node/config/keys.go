package config

import (
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/login/become/sudoers"
)

// A Login is an account with the valid SSH keys that a config gives it.
type Login struct {
	User types.PasswdUser // has at least one key
	// Admin says that the config lets the user become root.
	Admin bool
}

// Logins returns who could log in by SSH with a config, which may have errors: the keys are then
// the owner's way to correct them.
func (c *Config) Logins() (logins []Login) {
	for _, u := range c.Passwd.Users {
		var valid []types.SSHAuthorizedKey
		for _, text := range u.SSHAuthorizedKeys {
			for line := range strings.Lines(string(text)) {
				line = strings.TrimSpace(line)
				if authorized.Check(line) == nil {
					valid = append(valid, types.SSHAuthorizedKey(line))
				}
			}
		}
		deleted := u.ShouldExist != nil && !*u.ShouldExist
		if len(valid) > 0 && !deleted {
			u.SSHAuthorizedKeys = valid
			logins = append(logins, Login{u, c.isAdmin(u)})
		}
	}
	return logins
}

func (c *Config) isAdmin(u types.PasswdUser) bool {
	subjects := []string{u.Name}
	for _, group := range u.Groups {
		subjects = append(subjects, "%"+string(group))
	}
	admins := []string{"root", DefaultUser, "%wheel", "%sudo"}
	for _, f := range c.Storage.Files {
		if f.Path != "/etc/sudoers" && !strings.HasPrefix(f.Path, "/etc/sudoers.d/") {
			continue
		}
		rules, _ := sudoers.Parse(string(c.Contents[f.Path]) + string(c.Appended[f.Path]))
		for _, rule := range rules {
			if rule.Full {
				admins = append(admins, rule.Subjects...)
			}
		}
	}
	return slices.ContainsFunc(subjects, func(s string) bool { return slices.Contains(admins, s) })
}
