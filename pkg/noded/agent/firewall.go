package agent

import (
	"context"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/node/firewall"
)

const (
	firewallTopic = "firewall"
	// firewallInterval is how soon noded notices that rules were loaded. It costs one stat.
	firewallInterval = 2 * time.Second
	// firewallPause joins the changes of many nodes into one update.
	firewallPause = 200 * time.Millisecond
)

// runFirewall keeps the cluster's part of the host firewall up to date. It reads the other
// nodes' records only while a rule selects nodes.
func runFirewall(ctx context.Context, env *Env) error {
	host := firewall.Host{Root: string(env.Root)}
	defer func() { _ = host.Update(nil) }() // the node may have been expelled; otherwise the next run reports an error
	for ctx.Err() == nil {
		if err := serveLoadedRules(ctx, env, host); err != nil {
			return err
		}
	}
	return nil
}

// serveLoadedRules returns when other rules have been loaded.
func serveLoadedRules(ctx context.Context, env *Env, host firewall.Host) error {
	loadedAt := host.LoadedAt()
	needed, err := host.NeedsMembers()
	if err != nil {
		return err
	}
	members := newCell[[]firewall.Member](nil)
	if needed {
		defer start(ctx, func(ctx context.Context) { followMembers(ctx, env, members) })()
	}
	for {
		current, membersChanged := members.get()
		_, stateChanged := env.state.get()
		err := host.Update(current)
		env.Report(firewallTopic, err)
		for due := false; !due; {
			select {
			case <-ctx.Done():
				return nil
			case <-membersChanged:
				due = true
			case <-stateChanged:
				due = true
			case <-cadence.Next(firewallInterval):
				due = err != nil
			}
			if !host.LoadedAt().Equal(loadedAt) {
				return nil
			}
		}
		clock.Sleep(ctx, firewallPause)
	}
}

// followMembers leaves the last list in place while the store is unreachable.
func followMembers(ctx context.Context, env *Env, members *cell[[]firewall.Member]) {
	followRecords(ctx, env, layout.Nodes, func(byName map[string]firewall.Member) {
		if _, hasSelf := byName[env.Name]; !hasSelf {
			return // a new replica is empty at first
		}
		members.set(lists.InKeyOrder(byName))
	})
}
