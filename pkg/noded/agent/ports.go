package agent

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/node/firewall"
)

const portsTopic = "cluster ports"

// runPorts keeps the cluster's ports closed while this replica is the only node, and nobody needs them.
// It also decides while the firewall is off, so that the first load is right.
func runPorts(ctx context.Context, env *Env) error {
	host := firewall.Host{Root: string(env.Root)}
	if node, _ := env.Node(); !node.Replica { // it may have been a lone replica before
		if err := host.SetClusterPorts(false, nil); err != nil {
			return err
		}
		<-ctx.Done()
	}
	for ctx.Err() == nil {
		state, changed := env.state.get()
		if len(state.Replicas) <= 1 {
			if err := followDemand(ctx, env, host); err != nil {
				return err
			}
			continue
		}
		others := maps.Clone(state.Replicas)
		delete(others, env.Name)
		if err := host.SetClusterPorts(false, slices.SortedFunc(maps.Values(others), netip.Addr.Compare)); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
	return nil
}

// followDemand returns when there is a second replica. While the store is unreachable, the ports stay as they are.
func followDemand(ctx context.Context, env *Env, host firewall.Host) error {
	store, err := env.Root.Access(local.OperatorFile).Dial() // a node may not read the tokens
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // every write was acknowledged before
	ctx, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	defer following.Wait()
	defer cancel()
	edits := newCell(0)
	count := func() { edits.update(func(n int) int { return n + 1 }) }
	for _, prefix := range authority.DemandPrefixes() {
		following.Go(func() {
			mirror.Follow(ctx, store, keyspace.Prefix(prefix), mirror.Follower{
				Load:   func() (func(*mvccpb.KeyValue), func()) { return func(*mvccpb.KeyValue) {}, count },
				Change: func([]*mvccpb.Event) { count() },
				Failed: func(error) {}, // the session reports it
			})
		})
	}
	report := env.reporter()
	defer report()
	for {
		_, edited := edits.get()
		state, stateChanged := env.state.get()
		if len(state.Replicas) > 1 {
			return nil
		}
		loadedAt := host.LoadedAt()
		until, findings, err := settlePorts(ctx, env, host, authority.New(store))
		if err != nil && env.Connected() && ctx.Err() == nil && !local.NoQuorum(err) {
			findings = []finding.Finding{{Kind: portsTopic, Severity: finding.Warning, Cause: err.Error()}}
		}
		report(findings...)
		for due := false; !due; {
			select {
			case <-ctx.Done():
				return nil
			case <-edited:
				due = true
			case <-stateChanged:
				due = true
			case <-cadence.Next(firewallInterval):
				hasExpired := !until.IsZero() && !time.Now().Before(until)
				due = err != nil || hasExpired || !host.LoadedAt().Equal(loadedAt)
			}
		}
		clock.Sleep(ctx, firewallPause)
	}
}

// settlePorts makes the firewall match the demand, and returns when that changes by itself.
func settlePorts(ctx context.Context, env *Env, host firewall.Host, a authority.Authority) (until time.Time, _ []finding.Finding, _ error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	demand, err := a.Demand(ctx, env.Name)
	if err != nil {
		return until, nil, err
	}
	decides, err := host.DecidesClusterPorts()
	if err != nil {
		return until, nil, err
	}
	if decides && !demand.Exists() {
		mayClose, err := a.AnnounceClosing(ctx, demand, osVersion(env.Root))
		if err != nil || !mayClose { // the change that came between leads here again
			return until, nil, err
		}
		return until, nil, host.SetClusterPorts(true, nil)
	}
	if err := host.SetClusterPorts(!demand.Exists(), demand.Peers); err != nil {
		return until, nil, err
	}
	if err := a.AnnounceOpen(ctx); err != nil {
		return until, nil, err
	}
	if !decides || demand.IsCertain {
		return demand.Until, nil, nil
	}
	return demand.Until, []finding.Finding{needlessPorts(demand.Doubtful[0])}, nil
}

// needlessPorts is a warning, because a problem would hold up rollouts and upgrades.
func needlessPorts(c authority.Credential) finding.Finding {
	mark := func(route authority.Route) finding.Command {
		return finding.Nodectl("credentials", "--route", string(route), c.ID)
	}
	return finding.Finding{
		Kind: portsTopic, Severity: finding.Warning,
		Cause:  fmt.Sprintf("they are open to every address, only because a context of %s from an earlier release may use them", c.Name),
		Remedy: finding.Advise("if it does, run %s; if 'nodectl context list' shows only ssh:// addresses for it, close them with %s", mark(authority.Direct), mark(authority.OverSSH)),
	}
}
