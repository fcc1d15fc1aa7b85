//go:build !client

package provision

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/firewall"
)

// A Firewall is a node's host firewall.
type Firewall = firewall.Host

// A FirewallRule is a loaded rule with its counters.
type FirewallRule = firewall.RuleStatus

// CheckFirewall returns the rules of some files in their canonical form, or their problems.
func CheckFirewall(files []string) ([]string, error) {
	var config rules.Config
	for _, file := range files {
		config.Add(os.DirFS(filepath.Dir(file)), filepath.Base(file), file)
	}
	config.RequireRules()
	if err := config.Err(); err != nil {
		return nil, err
	}
	return lists.Map(config.Rules, rules.Rule.String), nil
}

// earlierConnectionsFile lists the SSH connections that existed when the firewall of a config on
// trial had been loaded. The firewall spares them, so they prove nothing about it.
const earlierConnectionsFile = "/run/corebox/config-connections"

// noteConnections prepares RequireNewConnection. It must run AFTER the changes are in effect.
func (n *Node) noteConnections(changes []change.Change) error {
	file := n.path(earlierConnectionsFile)
	if !slices.ContainsFunc(changes, func(c change.Change) bool { return rules.IsFile(c.Path) }) {
		return os.RemoveAll(file)
	}
	var text strings.Builder
	for _, c := range n.sshConnections() {
		text.WriteString(c.String() + "\n")
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return atomicfile.Write(file, []byte(text.String()), 0o600)
}

// RequireNewConnection fails if the config on trial changes the firewall, and no SSH connection
// that was opened under the new rules exists.
func (n *Node) RequireNewConnection() error {
	text, err := os.ReadFile(n.path(earlierConnectionsFile))
	ownTrial := n.undoLog().Open() && !n.undoLog().Touches(groupsFile)
	if errors.Is(err, os.ErrNotExist) || !ownTrial {
		return nil
	}
	if err != nil {
		return err
	}
	earlier := strings.Fields(string(text))
	for _, c := range n.sshConnections() {
		if c.IsEstablished && !slices.Contains(earlier, c.String()) {
			return nil
		}
	}
	return errors.New("the config changes the firewall, which spares open connections: confirm it over a new SSH connection, or with --force")
}

// sshConnections returns those from other hosts.
func (n *Node) sshConnections() []hostnet.Connection {
	ports := sshconfig.Ports(os.DirFS(n.Root))
	return slices.DeleteFunc(hostnet.Connections(n.Root), func(c hostnet.Connection) bool { return !slices.Contains(ports, c.To.Port()) })
}

// openDeployedPorts also closes those that the changes take from a Compose group.
func (n *Node) openDeployedPorts(changes []change.Change) error {
	if len(changedProjects(changes)) == 0 {
		return nil
	}
	return Firewall{Root: n.Root}.FollowGroups()
}
