package agent

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/uplink"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/baseline"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// connect gives env its link to the store, which the caller runs and closes.
func (e *Env) connect() error {
	e.linked = newCell(uplink.State{})
	heartbeat := func() time.Duration { return e.state.current().HeartbeatOrDefault() }
	config := uplink.Config{Access: e.Access, Own: e.ownReplica(), Others: e.otherReplicas, Changed: e.linkChanged, Heartbeat: heartbeat}
	link, err := uplink.New(config)
	if err != nil {
		return err
	}
	e.link, e.Store = link, link.Store
	return nil
}

// ownReplica returns the zero value on a watcher.
func (e *Env) ownReplica() netip.AddrPort {
	if node, _ := e.Node(); node.Replica {
		return netip.MustParseAddrPort(local.Loopback)
	}
	return netip.AddrPort{}
}

func (e *Env) otherReplicas() (others []netip.AddrPort) {
	for name, address := range e.state.current().Replicas {
		if name != e.Name {
			others = append(others, netip.AddrPortFrom(address, layout.ClientPort))
		}
	}
	return others
}

func (e *Env) linkChanged(s uplink.State) {
	e.Report("replica", e.detour(s))
	e.linked.set(s)
}

// detour returns the problem of a node that has a replica, and has to use another replica.
func (e *Env) detour(s uplink.State) error {
	node, _ := e.Node()
	if !node.Replica || s.Replica.Addr().IsLoopback() {
		return nil
	}
	return fmt.Errorf("this node's kvd is stopped or has no quorum, so noded uses the replica at %s", s.Replica.Addr())
}

// ownReplicaReady reports whether the node is connected through its own kvd.
func (e *Env) ownReplicaReady() bool { return e.Connected() && e.link.AtOwn() }

// sparingReplica fails a config that cuts the node's own replica off. The follower would not
// notice, since noded goes on through another replica.
func sparingReplica(env *Env, machine follower.Machine) follower.Machine {
	return func(ctx context.Context, request follower.Request) (follower.Reply, error) {
		before := baseline.Baseline[string]{Others: baseline.Of(env.ownReplicaReady())}
		reply, err := machine(ctx, request)
		applied := request.Verb == follower.Try && err == nil && reply.Failure == ""
		if !applied || !before.Expects(env.Name) {
			return reply, err
		}
		limit := rollout.Turn{Timeout: request.Trial.Timeout}.Reach()
		if err := awaitOwnReplica(ctx, env, limit); err != nil {
			reply.Failure = fmt.Sprintf("cut off: with the new config the node's replica could not reach a quorum of the store for %v", limit)
		}
		return reply, ctx.Err()
	}
}

func awaitOwnReplica(ctx context.Context, env *Env, limit time.Duration) error {
	store, err := env.Access.Dial()
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // it only reads
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		_, err := registry.FormatKey.Fetch(ctx, store)
		if err == nil || !clock.Sleep(ctx, 200*time.Millisecond) {
			return err
		}
	}
}
