//go:build !client

package provision

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// platformChanges plans the host name and the keys that came beside the config. A bad value
// is left out with a warning, because the owner may have no way to change it. What the
// owner has edited since an earlier, failed first boot stays.
func (n *Node) platformChanges(data source.Data) (changes []change.Change) {
	if data.Hostname != "" {
		changes = n.platformFile(hostnameOf(), data.Hostname)
	}
	for i, key := range data.Keys {
		if err := authorized.Check(key); err != nil {
			n.logf("warning: the platform's metadata: SSH key %d: %v", i+1, err)
		}
	}
	return append(changes, n.platformKeys(config.DefaultUser, data.Keys)...)
}

// defaultUserChanges gives the platform's keys to the user whom a cloud-config has put in
// the place of core.
func (n *Node) defaultUserChanges(c *config.Config, data source.Data) []change.Change {
	if c.DefaultUser == "" || c.DefaultUser == config.DefaultUser {
		return nil
	}
	return n.platformKeys(c.DefaultUser, data.Keys)
}

func (n *Node) platformKeys(user string, given []string) []change.Change {
	const fieldGID, fieldHome = 3, 5
	keys := slices.DeleteFunc(slices.Clone(given), func(key string) bool { return authorized.Check(key) != nil })
	passwd, _ := n.tree().Lookup("/etc/passwd") // the plan reports a file that cannot be read
	entry := account.ParseTable(string(passwd.Data)).Find(user)
	if len(keys) == 0 || len(entry) <= fieldHome {
		return nil
	}
	gid, _ := strconv.Atoi(entry[fieldGID]) // only the owner can read the file, whatever its group
	directory := types.Directory{Node: types.Node{Path: entry[fieldHome] + "/.ssh", User: types.NodeUser{Name: &user}, Group: types.NodeGroup{ID: &gid}}}
	file := types.File{Node: directory.Node}
	directory.Mode, file.Mode, file.Path = new(0o700), new(0o600), directory.Path+"/authorized_keys"
	return n.platformFile(file, strings.Join(keys, "\n"), directory)
}

func (n *Node) platformFile(file types.File, text string, directories ...types.Directory) []change.Change {
	return n.platformFileOn(system{n.tree()}, n.exists(cloneFile), file, text, directories...) // a clone replaces the original's
}

func hostnameOf() types.File { return types.File{Node: types.Node{Path: hostnameFile}} }

func setsFile(c *config.Config, name string) bool {
	return slices.ContainsFunc(c.Storage.Files, func(f types.File) bool { return f.Path == name })
}

func (n *Node) platformFileOn(files plan.System, overwrite bool, file types.File, text string, directories ...types.Directory) []change.Change {
	c := &config.Config{Contents: map[string][]byte{file.Path: []byte(text + "\n")}}
	file.Contents.Source = new("")
	file.Overwrite = &overwrite
	c.Storage = types.Storage{Files: []types.File{file}, Directories: directories}
	var report document.Report
	p := plan.Make(c, plan.Node{System: files, InService: true}, &report)
	for _, problem := range report.Problems() {
		n.logf("warning: the platform's metadata: %s", problem.Message)
	}
	if report.Failed() {
		return nil
	}
	return p.Changes
}

// keepAccess reduces a config to what an administrator needs to log in. A node whose STATE is
// damaged must not format disks or start services as if it were new.
func keepAccess(c *config.Config) {
	c.Systemd, c.Encryption, c.Mirror = types.Systemd{}, nil, nil
	c.KernelArguments = types.KernelArguments{}
	links := slices.DeleteFunc(c.Storage.Links, func(l types.Link) bool { return !strings.HasPrefix(l.Path, "/etc/systemd/network/") })
	c.Storage = types.Storage{Links: links, Files: slices.DeleteFunc(c.Storage.Files, func(f types.File) bool {
		return !slices.ContainsFunc([]string{"/etc/hostname", "/etc/ssh/", "/etc/sudoers", "/etc/systemd/network/"}, func(prefix string) bool {
			return strings.HasPrefix(f.Path, prefix)
		})
	})}
}
