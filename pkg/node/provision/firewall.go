//go:build !client

package provision

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/internal/firewall"
	"github.com/corebox-os/corebox/pkg/internal/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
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
	var lines []string
	for _, rule := range config.Rules {
		lines = append(lines, rule.String())
	}
	return lines, nil
}

// earlierConnectionsFile lists the SSH connections that existed when the firewall of a config on
// trial had been loaded. The firewall spares them, so they prove nothing about it.
const earlierConnectionsFile = "/run/corebox/config-connections"

var errClosesSSH = errors.New("cut off: the firewall would close SSH; add a rule such as 'allow tcp 22', or disable sshd.service if that is intended")

// noteConnections prepares RequireNewConnection. It must run AFTER the changes are in effect.
func (n *Node) noteConnections(changes []change.Change) error {
	file := n.path(earlierConnectionsFile)
	if !slices.ContainsFunc(changes, func(c change.Change) bool { return rules.IsFile(c.Path) }) {
		return os.RemoveAll(file)
	}
	var text strings.Builder
	for _, c := range n.sshConnections() {
		text.WriteString(c.ends + "\n")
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
		if c.established && !slices.Contains(earlier, c.ends) {
			return nil
		}
	}
	return errors.New("the config changes the firewall, which spares open connections: confirm it over a new SSH connection, or with --force")
}

type connection struct {
	ends        string // both addresses and ports
	established bool
}

// sshConnections returns those from other hosts. The format is in proc_net(5).
func (n *Node) sshConnections() (all []connection) {
	const (
		fieldLocal, fieldRemote, fieldState = 1, 2, 3
		stateEstablished                    = "01"
	)
	var ports []string
	for _, port := range rules.SSHPorts(os.DirFS(n.Root)) {
		ports = append(ports, fmt.Sprintf("%04X", port))
	}
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		text, _ := os.ReadFile(n.path(table)) // IPv6 may be off
		for line := range strings.Lines(string(text)) {
			fields := strings.Fields(line)
			if len(fields) <= fieldState {
				continue
			}
			local, port, _ := strings.Cut(fields[fieldLocal], ":")
			remote, _, _ := strings.Cut(fields[fieldRemote], ":")
			if slices.Contains(ports, port) && local != remote {
				all = append(all, connection{fields[fieldLocal] + "-" + fields[fieldRemote], fields[fieldState] == stateEstablished})
			}
		}
	}
	return all
}

// firewallClosesSSH reports whether sshd is enabled, and the files allow nobody to reach it.
func (n *Node) firewallClosesSSH() bool {
	const unitDir = "/etc/systemd/system/"
	mask, _ := os.Readlink(n.path(unitDir + "sshd.service")) // it is rarely a link
	if mask == os.DevNull || !n.exists(unitDir+"multi-user.target.wants/sshd.service") {
		return false
	}
	_, closed := Firewall{Root: local.Root(n.Root)}.ClosesSSH()
	return closed
}

// activateTrial is activate for a group's config, which fails if it closes SSH: it would do so
// on all nodes, and no replica would notice.
func (n *Node) activateTrial(changes []change.Change, sshWasClosed bool) error {
	if err := n.activate(changes, false); err != nil {
		return err
	}
	if !sshWasClosed && n.firewallClosesSSH() {
		return errClosesSSH
	}
	return nil
}

// openDeployedPorts also closes those that the changes take from a Compose group.
func (n *Node) openDeployedPorts(changes []change.Change) error {
	if len(changedProjects(changes)) == 0 {
		return nil
	}
	return Firewall{Root: local.Root(n.Root)}.FollowGroups()
}
