//go:build !client

package provision

import (
	"encoding/base64"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// A grant is a line of authorized keys that the platform gives to a user.
type grant struct {
	User string `json:"user"`
	Line string `json:"line"`
	Home bool   `json:"home,omitempty"` // it goes to ~/.ssh/authorized_keys, not to plan.KeysDir
}

func configGrants(c *config.Config) (grants []grant) {
	for _, u := range c.Passwd.Users {
		for _, text := range u.SSHAuthorizedKeys {
			for _, line := range source.Lines(string(text)) {
				grants = append(grants, grant{User: u.Name, Line: line})
			}
		}
	}
	return grants
}

func platformGrants(keys []string, defaultUser string) (grants []grant) {
	for _, line := range keys {
		if authorized.Check(line) != nil {
			continue
		}
		grants = append(grants, grant{User: config.DefaultUser, Line: line, Home: true})
		if defaultUser != "" && defaultUser != config.DefaultUser {
			grants = append(grants, grant{User: defaultUser, Line: line, Home: true})
		}
	}
	return grants
}

// keyOf returns the key in a line, without options and comment, or "" if there is none.
func keyOf(line string) string {
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		return ""
	}
	return base64.StdEncoding.EncodeToString(key.Marshal())
}

// hasKey reports whether one of some grants has the key of another, for whichever user.
func hasKey(grants []grant, g grant) bool {
	return slices.ContainsFunc(grants, func(other grant) bool { return keyOf(other.Line) == keyOf(g.Line) })
}

// keyFiles edits the files of authorized keys line by line, and writes nothing.
type keyFiles struct{ *plan.Overlay }

// locate returns the file of a grant, and the entries that it and its directory get if they are new.
func (k keyFiles) locate(g grant) (name string, file, dir change.Entry, ok bool) {
	const fieldUID, fieldGID, fieldHome = 2, 3, 5
	passwd, _ := k.Lookup("/etc/passwd") // without it, there is no such user
	entry := account.ParseTable(string(passwd.Data)).Find(g.User)
	if len(entry) <= fieldHome {
		return "", file, dir, false
	}
	name = plan.KeysDir + "/" + g.User
	file, dir = change.NewFile(0o644, ""), change.Entry{Kind: change.Directory, Mode: 0o755}
	if g.Home {
		name = entry[fieldHome] + "/.ssh/authorized_keys"
		file.Mode, dir.Mode = 0o600, 0o700
		file.UID, _ = strconv.Atoi(entry[fieldUID]) // root's file is as good
		file.GID, _ = strconv.Atoi(entry[fieldGID])
		dir.UID, dir.GID = file.UID, file.GID
	}
	name, ok = plan.Resolve(k, name)
	return name, file, dir, ok
}

func (k keyFiles) entry(name string) change.Entry {
	e, _ := k.Lookup(name) // what cannot be read has no keys, and the transaction fails on it
	return e
}

func (k keyFiles) has(g grant) bool {
	name, _, _, ok := k.locate(g)
	return ok && slices.Contains(source.Lines(string(k.entry(name).Data)), g.Line)
}

// add reports whether the user has the key afterwards.
func (k keyFiles) add(g grant) bool {
	if k.has(g) {
		return true
	}
	name, file, dir, ok := k.locate(g)
	if !ok || k.entry(path.Dir(path.Dir(name))).Kind != change.Directory {
		return false
	}
	old := k.entry(name)
	switch old.Kind {
	case change.File:
		file = old
	case change.Absent:
	default:
		return false
	}
	if k.entry(path.Dir(name)).Kind == change.Absent {
		k.Add([]change.Change{{Path: path.Dir(name), New: dir}})
	}
	text := string(file.Data)
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	file.Data = []byte(text + g.Line + "\n")
	k.Add([]change.Change{{Path: name, Old: old, New: file}})
	return true
}

// without returns the change that takes a grant out, and the number of lines that go. With anyForm,
// those are all that have its key, whatever their options and comments.
func (k keyFiles) without(g grant, anyForm bool) (removal change.Change, lines int) {
	name, _, _, ok := k.locate(g)
	if !ok {
		return removal, 0
	}
	old := k.entry(name)
	file := old
	file.Data = nil
	for line := range strings.Lines(string(old.Data)) {
		isOtherForm := anyForm && keyOf(line) != "" && keyOf(line) == keyOf(g.Line)
		if strings.TrimSpace(line) == g.Line || isOtherForm {
			lines++
		} else {
			file.Data = append(file.Data, line...)
		}
	}
	return change.Change{Path: name, Old: old, New: file}, lines
}

// keyFileNames returns the files of authorized keys of all users.
func keyFileNames(root fs.FS) []string {
	return glob(root, plan.KeysDir[1:]+"/*", "var/home/*/.ssh/authorized_keys", "var/root/.ssh/authorized_keys")
}

// glob returns the absolute paths that match the patterns, which are relative to root.
func glob(root fs.FS, patterns ...string) (names []string) {
	for _, pattern := range patterns {
		found, _ := fs.Glob(root, pattern) // the patterns are valid
		for _, name := range found {
			names = append(names, "/"+name)
		}
	}
	return names
}

// count returns the number of keys that all users have.
func (k keyFiles) count(root fs.FS) (keys int) {
	files := map[string]bool{}
	for _, name := range keyFileNames(root) {
		files[name] = true
	}
	for _, c := range k.Changes {
		if holdsKeys(c.Path) {
			files[c.Path] = true
		}
	}
	for name := range files {
		keys += len(source.Lines(string(k.entry(name).Data)))
	}
	return keys
}

func holdsKeys(name string) bool { return strings.Contains(name, "/authorized_keys") }
