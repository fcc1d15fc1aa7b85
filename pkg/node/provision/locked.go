//go:build !client

package provision

import (
	"os"
	"path"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// A locked node applies the access settings of its config source, which are those of its first
// boot. The LUKS header has the present ones, and they must keep working.

// headerFile returns where init has left the header's copy of a file of /etc. It returns "" unless
// STATE is locked, because the header is unsigned.
func (n *Node) headerFile(name string) string {
	if !n.exists(stateLost) || n.exists(handover.UnlockedFile) {
		return ""
	}
	return path.Join(handover.AccessDir, handover.AccessEtc, strings.TrimPrefix(name, "/etc/"))
}

// headerKeys returns the administrators' keys. The config's keys for core replace init's copy of them.
func (n *Node) headerKeys() []string {
	file := n.headerFile("/etc/ssh/authorized_keys.d/core")
	if file == "" {
		return nil
	}
	text, _ := os.ReadFile(n.path(file)) // a plain STATE has no header
	return source.Lines(string(text))
}

// supersededByHeader reports whether a file of the config would hide a network file of the header.
func (n *Node) supersededByHeader(f types.File) bool {
	file := n.headerFile(f.Path)
	return file != "" && strings.HasPrefix(f.Path, "/etc/systemd/network/") && n.exists(file)
}
