//go:build !client

package provision

import (
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// writeCarried writes the settings of `nodectl install`. Like a platform's keys they are no part of
// the config, so applying another one takes neither the SSH port nor the firewall away.
func (b *boot) writeCarried(data source.Data) error {
	if b.exists(cloneFile) { // it has the original's settings, and must not get its host keys
		return nil
	}
	for _, carried := range data.Files {
		if carried.Path == "/etc/fstab" && b.exists(live.ESPDir) { // the live system must not touch a disk
			continue
		}
		file := types.File{Node: types.Node{Path: carried.Path}}
		if carried.IsPrivate {
			file.Mode = new(0o600)
		}
		if err := b.commit(b.platformFile(file, carried.Text)); err != nil {
			return err
		}
	}
	return nil
}

// keepReachability reduces a config for the live system of `nodectl install`. That has to show that the
// operator gets in, and must neither touch a disk nor use up a token.
func keepReachability(c *config.Config) {
	files := slices.DeleteFunc(slices.Clone(c.Storage.Files), func(f types.File) bool { return !affectsLogins(f.Path) })
	links := slices.DeleteFunc(slices.Clone(c.Storage.Links), func(l types.Link) bool { return !affectsLogins(l.Path) })
	directories := slices.DeleteFunc(c.Storage.Directories, func(d types.Directory) bool { return !affectsLogins(d.Path + "/") })
	units := slices.DeleteFunc(c.Systemd.Units, func(u types.Unit) bool { return !affectsLogins("/etc/systemd/system/" + u.Name) })
	keepAccess(c)
	c.Storage.Files = append(c.Storage.Files, files...)
	c.Storage.Links = append(c.Storage.Links, links...)
	c.Storage.Directories, c.Systemd.Units = directories, units
}

// affectsLogins knows the paths that keepAccess does not.
func affectsLogins(file string) bool {
	for _, unit := range []string{"sshd.", "systemd-networkd.", "corebox-firewall."} {
		if strings.HasPrefix(file, "/etc/systemd/system/"+unit) {
			return true
		}
	}
	return rules.IsFile(file) || strings.Contains(file, "/.ssh/") || file == "/etc/nologin"
}
