package agent

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// followTunnels keeps the members, their reports and the floating addresses up to date. While the tunnel is off it has none, and costs the store nothing.
func followTunnels(ctx context.Context, env *Env, members *cell[[]tunnel.Member], floating *cell[map[netip.Addr]string]) {
	awaitSetting := func(isOff bool) {
		for state, changed := env.state.get(); state.TunnelOff != isOff && ctx.Err() == nil; state, changed = env.state.get() {
			select {
			case <-ctx.Done():
			case <-changed:
			}
		}
	}
	for awaitSetting(false); ctx.Err() == nil; awaitSetting(false) {
		stop := start(ctx, func(ctx context.Context) { followReports(ctx, env, members, floating) })
		awaitSetting(true)
		stop()
		members.set(nil)
		floating.set(nil)
	}
}

// followReports reads no status and no lock while the node is alone.
func followReports(ctx context.Context, env *Env, members *cell[[]tunnel.Member], floating *cell[map[netip.Addr]string]) {
	var mu sync.Mutex
	var nodes map[string]tunnel.Member
	var statuses map[string]tunnelStatus
	publish := func() {
		var list []tunnel.Member
		for _, name := range slices.Sorted(maps.Keys(nodes)) {
			m := nodes[name]
			m.Report = statuses[name].report()
			list = append(list, m)
		}
		members.set(list)
	}
	var following sync.WaitGroup
	defer following.Wait()
	followStatuses := sync.OnceFunc(func() {
		following.Go(func() {
			discovery.FollowFloating(ctx, env.Store, func(now map[netip.Addr]string) { floating.set(now) })
		})
		following.Go(func() {
			followRecords(ctx, env, layout.Live, func(now map[string]tunnelStatus) {
				mu.Lock()
				defer mu.Unlock()
				statuses = now
				publish()
			})
		})
	})
	followRecords(ctx, env, layout.Nodes, func(now map[string]tunnel.Member) {
		mu.Lock()
		defer mu.Unlock()
		nodes = now
		publish()
		if len(nodes) > 1 {
			followStatuses()
		}
	})
}

// A tunnelStatus is the part of a registry.Status that the tunnel depends on.
type tunnelStatus struct {
	BootID string        `json:"bootID"`
	Tunnel tunnel.Report `json:"tunnel"`
}

// report returns nil for a status that is unreadable, which must not pass for the phase tunnel.Unsupported.
func (s tunnelStatus) report() *tunnel.Report {
	if s.BootID == "" {
		return nil
	}
	return &s.Tunnel
}

// readTunnels returns the view that a quorum has now.
func readTunnels(ctx context.Context, env *Env) (tunnel.View, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	keys, err := registry.ReadKeys(ctx, env.Store)
	if err != nil {
		return tunnel.View{}, err
	}
	floating, err := discovery.ReadFloating(ctx, env.Store)
	if err != nil {
		return tunnel.View{}, err
	}
	entries, _, err := registry.List(ctx, env.Store)
	view := tunnel.View{Self: env.Name, IsOff: keys.Settings.TunnelOff, IsStrict: env.state.current().IsTunnelStrict, Floating: floating}
	for _, e := range entries {
		m := tunnel.Member{Name: e.Name, MachineID: e.MachineID, Address: e.Address, SecondAddress: e.SecondAddress}
		if e.Status != nil {
			m.Report = tunnelStatus{e.Status.BootID, e.Status.Tunnel}.report()
		}
		view.Members = append(view.Members, m)
	}
	return view, err
}
