//go:build !client

package provision

import (
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// Logins returns who can log in to the node.
func (n *Node) Logins() ([]plan.Login, error) {
	layers, err := n.layers()
	if err != nil {
		return nil, err
	}
	return n.loginsAfter(nil, layers)
}

func (n *Node) loginsAfter(changes []change.Change, layers []plan.Layer) ([]plan.Login, error) {
	offered, _, err := n.offer()
	if err != nil {
		return nil, err
	}
	byUser := func(grants []grant) map[string][]string {
		lines := map[string][]string{}
		for _, g := range grants {
			lines[g.User] = append(lines[g.User], g.Line)
		}
		return lines
	}
	origins := plan.KeyOrigins{Layers: layers, Own: byUser(configGrants(n.appliedConfig())), OfPlatform: byUser(offered.PlatformKeys)}
	files, names, hostname := n.loginFiles(changes)
	return plan.FindLogins(files, names, hostname, time.Now(), origins)
}

// planRevocations returns the change for some records, and the keys that it leaves out because no administrator could log in without them.
func (n *Node) planRevocations(records []revocation.Record) (c change.Change, held []string, err error) {
	old, err := n.tree().Lookup(revocation.ClusterFile)
	if err != nil {
		return c, nil, err
	}
	reversal, _ := n.undoLog().Reversal() // a log that cannot be read reverts nothing
	c = change.Change{Path: revocation.ClusterFile, Old: old, New: change.NewFile(0o644, string(old.Data))}
	for _, r := range revocation.Pending(old.Data, records) {
		next := c
		next.New.Data = r.Apply(c.New.Data)
		locksOutAfter := func(pending []change.Change) bool {
			return n.checkFurtherAccess(append(slices.Clip(pending), c), []change.Change{next}) != nil
		}
		// A key that a config on trial has brought may go again.
		if r.IsRevoked && (locksOutAfter(nil) || locksOutAfter(reversal)) {
			held = append(held, r.Key)
		} else {
			c = next
		}
	}
	return c, held, nil
}

// Revoke makes sshd follow the cluster's records. It returns the keys that stay valid, because no administrator could log in without them.
func (n *Node) Revoke(records []revocation.Record) (held []string, err error) {
	c, held, err := n.planRevocations(records)
	if err == nil && string(c.Old.Data) != string(c.New.Data) {
		err = atomicfile.Write(n.path(c.Path), c.New.Data, 0o644)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot store the revoked SSH keys: %w", err)
	}
	return held, nil
}
