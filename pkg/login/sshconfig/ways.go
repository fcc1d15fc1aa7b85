package sshconfig

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/authorized"
)

// A Way is a line that lets somebody log in as a user, from some address.
type Way struct {
	// File has the line. Without a Line, it is the program of AuthorizedKeysCommand.
	File string
	Line string
	IsCA bool
}

// Ways returns all that sshd accepts for a user. It leaves out revoked keys, and the files that sshd ignores.
func (c Config) Ways(root fs.FS, db *account.Database, user account.User) (ways []Way) {
	host := Host{Root: root, Files: root}
	goOn := errors.New("the search is to try every address")
	_ = c.search([]Login{{User: user.Name, Groups: GroupNames(db, user)}}, func(l Login) error {
		ways = lists.AppendNew(ways, host.ways(c.For(l), l, user)...)
		return goOn
	})
	return ways
}

func (h Host) ways(s Settings, l Login, user account.User) (ways []Way) {
	revoked, err := s.Revoked(h.Root)
	if err != nil || s.admitsSomeKey(l, user.UID == 0) != nil {
		return nil
	}
	read := func(name string, isCA bool) {
		text, _ := fs.ReadFile(h.Root, Below(name)) // what cannot be read admits nobody
		for line := range strings.Lines(string(text)) {
			key, _, options, _, err := ssh.ParseAuthorizedKey([]byte(line))
			if err != nil || authorized.Check(line) != nil || revoked.Revokes(key) {
				continue
			}
			signs := isCA || slices.ContainsFunc(options, func(option string) bool { return strings.EqualFold(option, "cert-authority") })
			if signs || s.acceptsListedKey(l, user, []byte(line), key) == nil {
				ways = append(ways, Way{File: path.Join("/", name), Line: strings.TrimSpace(line), IsCA: signs})
			}
		}
	}
	for _, name := range slices.Concat(s.KeyFiles(user), SystemKeyFiles(user)) {
		if s.checkModes(h.Root, name, user, false) == nil {
			read(name, false)
		}
	}
	if shell := path.Base(user.Shell); shell == "nologin" || shell == "false" { // the rest holds for every system account
		return ways
	}
	if h.takesCertificates(s, user) {
		read(s.Value("trustedusercakeys"), true)
	}
	if s.Has("authorizedkeyscommand") {
		ways = append(ways, Way{File: s.Value("authorizedkeyscommand")})
	}
	return ways
}
