//go:build !client

package provision

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/boot/firstboot"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// The config source still lists the SSH keys that the owner has removed on the node. So a first boot records the keys
// that it is given, a reset leaves a note of those that are gone, and the next first boot takes them out again
// (docs/adr/0207-revoked-ssh-keys.md).

const (
	givenKeysFile = stateDir + "/given-keys.json"
	keyNoteFile   = "/var/" + firstboot.ResetNote
)

// A keyNote is what a reset tells the next first boot.
type keyNote struct {
	Removed []string `json:"removed"` // as keyOf returns them
	// Limited are the given keys that were still there, but led to no administrator's shell.
	Limited []string `json:"limited,omitempty"`
	// Present are the keys at the reset. A user gets them back only in place of a removed one.
	Present []grant `json:"present"`
	// Admins are the lines of Present that lead to root.
	Admins []string `json:"admins"`
}

// presentGrants returns the keys in the files of all users.
func (n *Node) presentGrants() (grants []grant) {
	for _, name := range keyFileNames(n.Host.Root) {
		g := grant{User: path.Base(name)}
		if home, isHome := strings.CutSuffix(name, "/.ssh/authorized_keys"); isHome {
			g = grant{User: path.Base(home), Home: true}
		}
		text, _ := fs.ReadFile(n.Host.Root, name[1:]) // what cannot be read admits nobody
		for _, g.Line = range source.Lines(string(text)) {
			if keyOf(g.Line) != "" {
				grants = append(grants, g)
			}
		}
	}
	return grants
}

// withoutRevoked drops the keys that the cluster has revoked. A reset erases that list, so they count as removed.
func (n *Node) withoutRevoked(grants []grant) []grant {
	file, _ := os.ReadFile(n.path(revocation.ClusterFile)) // as for sshd, what cannot be read revokes nothing
	revoked := revocation.List{}.With(file)
	return slices.DeleteFunc(grants, func(g grant) bool {
		key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(g.Line))
		return err == nil && revoked.Revokes(key)
	})
}

func keysOf(grants []grant) []string {
	return lists.Map(grants, func(g grant) string { return keyOf(g.Line) })
}

// givenKeys returns all keys that the node is known to have had from a config or a platform.
func (n *Node) givenKeys() ([]string, error) {
	given, err := jsonfile.ReadOptional[[]string](n.path(givenKeysFile))
	if err != nil {
		return nil, err
	}
	offered, _, err := n.offer()
	if err != nil {
		return nil, err
	}
	grants := slices.Concat(offered.grants(), configGrants(n.appliedConfig()))
	if given == nil && n.Host.Drives != nil { // none are recorded, but the installer's seed never changes
		seed, err := n.Host.Drives()
		if err != nil {
			n.logf("warning: SSH keys of the installation may come back, because they cannot be read: %v", err)
		}
		if seed.IsInstalled() {
			grants = slices.Concat(grants, platformGrants(seed.Keys, ""), configGrants(loadOffline(seed.Config)))
		}
	}
	return slices.Concat(given, offered.Revoked, keysOf(grants)), nil
}

// makeKeyNote returns the zero value if no administrator has a key, because the reset is then the way back in.
func (n *Node) makeKeyNote() (keyNote, error) {
	given, err := n.givenKeys()
	if err != nil {
		return keyNote{}, err
	}
	groups, _ := fs.ReadFile(n.Host.Root, "etc/group") // without it, root is the only administrator
	note := keyNote{Present: n.withoutRevoked(n.presentGrants())}
	for _, g := range note.Present {
		if isAdmin(account.ParseTable(string(groups)), g.User) {
			note.Admins = append(note.Admins, g.Line)
		}
	}
	if len(note.Admins) == 0 {
		return keyNote{}, nil
	}
	present := keysOf(note.Present)
	unlimited := keysOf(n.adminGrants(note.Present))
	note.Limited = slices.DeleteFunc(slices.Clone(given), func(key string) bool { return !slices.Contains(present, key) || slices.Contains(unlimited, key) })
	note.Removed = slices.DeleteFunc(given, func(key string) bool { return key == "" || slices.Contains(present, key) })
	return note, nil
}

// adminGrants returns those that give an administrator's shell.
func (n *Node) adminGrants(grants []grant) []grant {
	text, _ := fs.ReadFile(n.Host.Root, "etc/group") // as in makeKeyNote
	groups := account.ParseTable(string(text))
	return slices.DeleteFunc(slices.Clone(grants), func(g grant) bool {
		_, _, options, _, _ := ssh.ParseAuthorizedKey([]byte(g.Line)) // presentGrants has parsed it
		forcesCommand := slices.ContainsFunc(options, func(option string) bool { return strings.HasPrefix(strings.ToLower(option), "command=") })
		return forcesCommand || !isAdmin(groups, g.User)
	})
}

func isAdmin(groups account.Table, user string) bool {
	const fieldMembers = 3
	for _, name := range []string{"wheel", "sudo"} {
		if group := groups.Find(name); len(group) > fieldMembers && slices.Contains(strings.Split(group[fieldMembers], ","), user) {
			return true
		}
	}
	return user == "root"
}

func (n *Node) leaveKeyNote() error {
	if n.state().Pending() && n.exists(keyNoteFile) { // the first boot since the last reset has not got through
		return nil
	}
	note, err := n.makeKeyNote()
	if err != nil {
		return err
	}
	if len(note.Removed)+len(note.Limited) == 0 {
		return os.RemoveAll(n.path(keyNoteFile))
	}
	return jsonfile.Write(n.path(keyNoteFile), note, 0o600)
}

// settleKeys ends each attempt at a first boot. It records the keys that the node was given, and takes out those that
// were removed before a reset.
func (b *boot) settleKeys() error {
	note, err := jsonfile.ReadOptional[keyNote](b.path(keyNoteFile))
	if err != nil {
		return err
	}
	earlier, err := jsonfile.ReadOptional[[]string](b.path(givenKeysFile))
	if err != nil {
		return err
	}
	grants := b.presentGrants()
	given := slices.Compact(slices.Sorted(slices.Values(slices.Concat(earlier, note.Removed, keysOf(grants)))))
	if !slices.Equal(given, earlier) {
		if err := jsonfile.Write(b.path(givenKeysFile), given, 0o600); err != nil {
			return err
		}
	}
	promoted := slices.DeleteFunc(b.adminGrants(grants), func(g grant) bool { return !slices.Contains(note.Limited, keyOf(g.Line)) })
	returned := append(slices.DeleteFunc(grants, func(g grant) bool { return !slices.Contains(note.Removed, keyOf(g.Line)) }), promoted...)
	if len(returned) == 0 {
		return nil
	}
	files := keyFiles{b.after(nil)}
	replaceKeys(files, returned, note.Present)
	locksOut := func() bool { return b.accessAfter(nil).Loss(b.accessAfter(files.Changes)) != nil }
	if locksOut() { // the administrators' accounts were made on the node
		for _, g := range platformGrants(note.Admins, "") {
			files.add(g)
		}
	}
	if locksOut() {
		b.logf("warning: SSH keys that were removed before the reset are back, because no administrator could log in without them")
		return nil
	}
	for _, g := range returned {
		b.logf("not adding an SSH key for %s, because it was removed before the reset: %s", g.User, g.Line)
	}
	return b.commit(files.Net())
}

// replaceKeys takes keys out, and gives their users the keys that they had in their place.
func replaceKeys(files keyFiles, returned, present []grant) {
	for _, g := range returned {
		if removal, lines := files.without(g, true); lines > 0 {
			files.Add([]change.Change{removal})
		}
	}
	for _, g := range present {
		if slices.ContainsFunc(returned, func(r grant) bool { return r.User == g.User }) {
			files.add(g)
		}
	}
}
