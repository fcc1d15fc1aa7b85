package plan

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/login/sudopolicy"
)

// A Login is one way to log in to a node as a user.
type Login struct {
	User    string    `json:"user"`
	IsAdmin bool      `json:"admin"` // the user is root, or sudo lets it run everything
	Kind    LoginKind `json:"kind"`
	Key     string    `json:"key,omitempty"` // the fingerprint of a key or a CA
	Comment string    `json:"comment,omitempty"`
	// Through is the config that gives it, as Layer.String says, or Platform, or else the file that has it.
	Through string `json:"through"`
}

// Logins are all of one node. Needed are those among some keys without which no administrator could log in.
type Logins struct {
	All    []Login  `json:"all"`
	Needed []string `json:"needed,omitempty"`
	// IsBehind says that the node has not revoked all of those keys. A certificate or a program may admit one that All lacks.
	IsBehind bool `json:"behind,omitempty"`
}

// Platform is the Through of a key from the platform's metadata.
const Platform = "the platform"

// A LoginKind says what somebody needs for a Login.
type LoginKind string

// The kinds.
const (
	ByKey         LoginKind = "key"
	ByCertificate LoginKind = "ca"
	ByCommand     LoginKind = "command"  // a key that AuthorizedKeysCommand lists
	ByPassword    LoginKind = "password" // only at the console
)

// Credential names what somebody needs.
func (l Login) Credential() string {
	switch l.Kind {
	case ByPassword:
		return "a password at the console"
	case ByCommand:
		return "any key that a program lists"
	}
	name := l.Key
	if l.Comment != "" {
		name += " (" + l.Comment + ")"
	}
	if l.Kind == ByCertificate {
		return "the CA " + name
	}
	return name
}

// Describe returns the login's phrase in the summary of a directory.
func (l Login) Describe() string {
	if l.IsAdmin {
		return "login " + l.User + " (admin): " + l.Credential()
	}
	return "login " + l.User + ": " + l.Credential()
}

// KeyOrigins say which config has given a line of keys.
type KeyOrigins struct {
	Layers []Layer
	// Own and OfPlatform have the lines of the node's own config and of the platform, by user.
	Own, OfPlatform map[string][]string
}

// FindLogins asks the parsers of sshd and sudo. Its arguments are those of FindAccess.
func FindLogins(system System, names []string, hostname string, now time.Time, origins KeyOrigins) (logins []Login, err error) {
	files := filesOf(system, names)
	db, err := account.Read(files)
	if errors.Is(err, fs.ErrNotExist) { // nobody has an account
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	secrets, _ := account.ReadSecrets(files) // without them, nobody has a password
	policy := sudopolicy.Load(sudopolicy.Source{Root: files, Group: "wheel", Host: hostname})
	settings, _ := sshconfig.Load(sshconfig.Source{Root: files}) // sshd skips what is wrong
	for _, user := range db.Users {
		secret := account.FindSecret(secrets, user.Name)
		if secret.Closed(now) {
			continue
		}
		caller := sudopolicy.Caller{Person: sudopolicy.PersonOf(db, user), Now: now}
		caller.Host.Name = hostname
		add := func(l Login, through []string) {
			l.User, l.IsAdmin = user.Name, user.UID == 0 || policy.IsUnrestricted(caller)
			for _, l.Through = range through {
				if !slices.Contains(logins, l) {
					logins = append(logins, l)
				}
			}
		}
		for _, way := range settings.Ways(files, db, user) {
			add(loginBy(way), origins.ofKey(system, user.Name, way))
		}
		if secret.HasPassword() {
			add(Login{Kind: ByPassword}, origins.ofPassword(system, user.Name))
		}
	}
	return logins, nil
}

func loginBy(way sshconfig.Way) Login {
	key, comment, _, _, err := ssh.ParseAuthorizedKey([]byte(way.Line))
	if err != nil {
		return Login{Kind: ByCommand}
	}
	l := Login{Kind: ByKey, Key: ssh.FingerprintSHA256(key), Comment: comment}
	if way.IsCA {
		l.Kind = ByCertificate
	}
	return l
}

func (o KeyOrigins) ofKey(system System, user string, way sshconfig.Way) (through []string) {
	name, _ := Resolve(system, way.File) // sshd's parser has read it
	e, _ := system.Lookup(name)
	base := cutParts(e, o.Layers, name)
	_, isReplaced := owner(slices.DeleteFunc(slices.Clone(o.Layers), func(l Layer) bool { return l.Group == "" }), name)
	for _, l := range o.Layers {
		hasAppended := slices.Contains(KeyLines(l.Record.Appended[name]), way.Line)
		hasWritten := l.Record.owns(name) && l.Record.Written[name] == base.Fingerprint() && slices.Contains(KeyLines(base.Data), way.Line)
		hasListed := l.Group == "" && !isReplaced && name == KeysDir+"/"+user && slices.Contains(o.Own[user], way.Line)
		if hasAppended || hasWritten || hasListed {
			through = append(through, l.String())
		}
	}
	if slices.Contains(o.OfPlatform[user], way.Line) && name != KeysDir+"/"+user {
		through = append(through, Platform)
	}
	isAlsoByHand := slices.Contains(KeyLines(base.Data), way.Line) && slices.ContainsFunc(o.Layers, func(l Layer) bool {
		return slices.Contains(KeyLines([]byte(l.Record.Found[name])), way.Line)
	})
	if len(through) == 0 || isAlsoByHand && !slices.Contains(through, Layer{}.String()) {
		through = append(through, way.File)
	}
	return through
}

func (o KeyOrigins) ofPassword(system System, user string) (through []string) {
	now := &planner{shadow: tableOf(system, "/etc/shadow")}
	for _, l := range o.Layers {
		if s, found := findSetting(l.Record.Accounts, AccountSetting{User: user, Key: "passwordHash"}); found && now.hasSetting(s) {
			through = append(through, l.String())
		}
	}
	if len(through) == 0 {
		return []string{"/etc/shadow"}
	}
	return through
}
