package agent

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/wireguard"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

const (
	// tunnelUnit closes the sealed pairs at boot. A root without it could not fail closed, and has no tunnel.
	tunnelUnit = "/usr/lib/systemd/system/corebox-tunnel.service"
	// tunnelInterval is how soon noded repairs the tunnel.
	tunnelInterval = 5 * time.Second
	// tunnelPause is the least time between two rounds, unless a floating address moves. It is also the most while a handshake or an address is awaited.
	tunnelPause = 200 * time.Millisecond
)

// CloseTunnel drops the traffic that belongs in the tunnel between the nodes, until noded has started that.
func CloseTunnel(root local.Root) error { return wireguard.NewHost(root).CloseSealed() }

// firstTunnelReport is in the status BEFORE runTunnel has started, because a status without one opens the node's pairs.
func firstTunnelReport(root local.Root) tunnel.Report {
	if _, err := os.Stat(root.Path(tunnelUnit)); errors.Is(err, os.ErrNotExist) {
		return tunnel.Report{Phase: tunnel.Unsupported}
	}
	state, _ := root.State() // noded does not run without it
	return tunnel.Report{Phase: tunnel.Starting, IsStrict: state.IsTunnelStrict}
}

// A tunnelKeeper does the I/O for the decisions of package tunnel.
type tunnelKeeper struct {
	env     *Env
	host    *wireguard.Host
	config  tunnel.Config
	monitor tunnel.Monitor
	report  func(...finding.Finding)
}

// runTunnel keeps the tunnel to the other nodes. It begins with the peers on the disk, so it needs no store.
func runTunnel(ctx context.Context, env *Env) error {
	if firstTunnelReport(env.Root).Phase == tunnel.Unsupported {
		<-ctx.Done()
		return nil
	}
	k := tunnelKeeper{env: env, host: wireguard.NewHost(env.Root), report: env.reporter()}
	defer k.host.Close()
	members := newCell[[]tunnel.Member](nil)
	floating := newCell[map[netip.Addr]string](nil)
	defer start(ctx, func(ctx context.Context) { followTunnels(ctx, env, members, floating) })()
	k.load(ctx)
	for began := time.Now(); ; {
		current, membersChanged := members.get()
		holders, holdersChanged := floating.get()
		state, stateChanged := env.state.get()
		_, sessionChanged := env.session.get()
		isAwaiting, err := k.round(ctx, tunnel.View{
			Self: env.Name, IsOff: state.TunnelOff, IsStrict: state.IsTunnelStrict, Members: current, Floating: holders, LeaseTTL: state.LeaseTTL(),
		})
		env.Report(string(finding.Tunnel), err)
		select {
		case <-ctx.Done():
			return nil
		case <-holdersChanged:
			continue
		case <-time.After(tunnelPause):
		}
		isBooting := len(k.config.Closed()) > 0 && time.Since(began) < tunnelInterval // the addresses may be about to come
		if isAwaiting || isBooting {
			continue
		}
		var due <-chan time.Time // a node without peers has nothing to look after
		if len(k.config.Peers) > 0 || err != nil {
			due = cadence.Next(tunnelInterval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-membersChanged:
		case <-holdersChanged:
		case <-stateChanged:
		case <-sessionChanged:
		case <-due:
		}
	}
}

// load reads the node's file. If that and its spare are damaged, it waits for the store, and meanwhile leaves the kernel as it is.
func (k *tunnelKeeper) load(ctx context.Context) {
	config, damage := tunnel.Load(string(k.env.Root))
	for damage != nil {
		k.env.Report(string(finding.Tunnel), damage)
		view, err := readTunnels(ctx, k.env)
		if err == nil {
			k.env.Log.WithError(damage).Warn("replacing the tunnel's peers with those of the store")
			k.config = tunnel.Recovering(view)
			return
		}
		if !clock.Sleep(ctx, time.Second) {
			return
		}
	}
	k.config = config
}

// round reports whether a first handshake is expected.
func (k *tunnelKeeper) round(ctx context.Context, view tunnel.View) (isAwaiting bool, err error) {
	if ctx.Err() != nil { // load may not have finished
		return false, nil
	}
	node, _ := k.env.Node()
	k.host.NodeID = node.ID
	result, err := k.host.Apply(k.decide(ctx, view), time.Now())
	k.logChanges(result.Config)
	k.config = result.Config
	if !k.env.Connected() { // it does not know who is up
		view.Members = nil
	}
	verdict := k.monitor.Judge(k.config, view, result.Counters, time.Now())
	k.report(verdict.Findings...)
	report := tunnel.Report{Phase: tunnel.Running, IsStrict: view.IsStrict, Peers: verdict.Peers}
	switch {
	case len(k.config.Peers) > 0 && result.Key != "":
		report.Key, report.Port = result.Key, k.config.Port
	case len(k.config.Peers) > 0:
	case view.IsOff:
		report.Phase = tunnel.Disabled
	case len(view.Members) == 0:
		report.Phase = tunnel.Starting
	}
	k.env.observe(func(o *registry.Observations) { o.Tunnel = report })
	isAwaiting = slices.Contains(slices.Collect(maps.Values(verdict.Peers)), tunnel.Connecting)
	return isAwaiting && err == nil, err
}

// decide opens or forgets a pair only on the word of a quorum, because the view may come from a replica which is behind.
func (k *tunnelKeeper) decide(ctx context.Context, view tunnel.View) tunnel.Config {
	next := k.config.Following(view)
	if !k.config.Opens(next) && !k.config.Forgets(next) {
		return next
	}
	if !k.env.Connected() {
		return k.config
	}
	confirmed, err := readTunnels(ctx, k.env)
	if err != nil {
		k.env.Log.WithError(err).Debug("cannot confirm a change of the tunnel") // the session reports it
		return k.config
	}
	return k.config.Following(confirmed)
}

func (k *tunnelKeeper) logChanges(next tunnel.Config) {
	if closed := next.Closed(); !slices.Equal(k.config.Closed(), closed) {
		k.env.Log.WithField("addresses", closed).Info("the peers that are reached only through the tunnel have changed")
	}
}
