package apps

import (
	"context"
	"errors"
	"fmt"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	nodeplan "github.com/corebox-os/corebox/pkg/node/plan"
)

// NodeLogins say who can log in to a node, unless Err is set.
type NodeLogins struct {
	Node string
	nodeplan.Logins
	Err error
}

// ErrNodeDown is the error of NodeLogins that is no failure of the request.
var ErrNodeDown = errors.New("it is down")

// Logins asks the nodes that are up. Each also says which of some keys it cannot do without.
func (c *Client) Logins(ctx context.Context, entries []registry.Entry, keys ...string) (all []NodeLogins) {
	var nodes []registry.Node
	for _, e := range entries {
		if e.Status == nil {
			all = append(all, NodeLogins{Node: e.Name, Err: ErrNodeDown})
		} else {
			nodes = append(nodes, e.Node)
		}
	}
	for _, response := range nodeapi.Logins.Ask(ctx, c.Nodes, nodes, nodeapi.SurveyTimeout, nodeapi.LoginQuery{Revoke: keys}) {
		one := NodeLogins{Node: response.Node, Err: response.Err}
		if len(response.Values) > 0 {
			one.Logins = response.Values[0]
		}
		all = append(all, one)
	}
	return all
}

// RevokedKeys returns the SSH keys that the cluster has revoked. It needs no quorum.
func (c *Client) RevokedKeys(ctx context.Context) ([]revocation.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, keyspace.Timeout)
	defer cancel()
	entries, _, err := run.RevokedKeys.Fetch(ctx, c.Store, keyspace.Stale())
	if err != nil {
		return nil, fmt.Errorf("cannot read the revoked keys: %w", err)
	}
	records := []revocation.Record{}
	for _, e := range entries {
		if e.Value.IsRevoked { // the nodes skip a damaged record too
			records = append(records, e.Value)
		}
	}
	return records, nil
}

// UnfinishedGroups returns the groups whose rollout may still take a revision off the nodes. It needs no quorum.
func (c *Client) UnfinishedGroups(ctx context.Context) (names []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, keyspace.Timeout)
	defer cancel()
	entries, _, err := keys.Rollouts.Fetch(ctx, c.Store, keyspace.Stale())
	if err != nil {
		return nil, fmt.Errorf("cannot read the rollouts: %w", err)
	}
	for _, e := range entries {
		if e.Value.Phase != rollout.Done && e.Value.Phase != rollout.Reverted {
			names = append(names, e.Name)
		}
	}
	return names, nil
}

// MaxRevocations is how many keys one call of StoreRevocations takes.
const MaxRevocations = 100

// StoreRevocations stores all records or none.
func (c *Client) StoreRevocations(ctx context.Context, records []revocation.Record) error {
	return c.runner().StoreRevocations(ctx, records)
}
