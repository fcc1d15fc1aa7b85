package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/enroll"
	"github.com/corebox-os/corebox/pkg/cluster/reach"
	"github.com/corebox-os/corebox/pkg/node/firewall"
)

// otherProbeTime bounds the wait for a replica that is up, but whose own store is not.
const otherProbeTime = 8 * time.Second

const connectNetworks = "give --subnet for a network that all nodes share, or connect them with WireGuard (docs/cluster/network.md)"

// A candidate is a node that asks to join.
type candidate struct {
	client  enroll.Client
	request authority.Request
	peers   []netip.Addr
}

func (c candidate) ask(ctx context.Context, peers ...netip.Addr) (authority.Grant, error) {
	hosts := lists.Map(peers, func(peer netip.Addr) string { return joinPort(peer.String()) })
	return c.client.Ask(ctx, hosts, c.request)
}

// apply asks for a grant, after it has tested the connections in both directions. An error that
// is no *authority.Refusal may pass by itself.
func (h Host) apply(ctx context.Context, c candidate, o Options) (authority.Grant, error) {
	if !o.SkipProbe {
		if err := h.probe(ctx, c); err != nil {
			return authority.Grant{}, err
		}
	}
	return c.ask(ctx, c.peers...)
}

func (h Host) probe(ctx context.Context, c candidate) error {
	probe, stop := reach.Listen(c.request.Address)
	defer stop()
	c.request.Probe = &probe
	wall := firewall.Host{Root: string(h.Root)}
	defer func() { _ = wall.Update(nil) }() // if the ports stay open, nothing listens on them
	if err := wall.AdmitProbes(probe.Ports, c.peers); err != nil {
		return err
	}
	preview, err := c.ask(ctx, c.peers...)
	if err != nil {
		return err
	}
	if preview.Probed == nil {
		return denied(fmt.Errorf("cannot join through that replica: %w", version.ErrTooOld))
	}
	if err := c.checkWayBack("the cluster", *preview.Probed); err != nil {
		return denied(err)
	}
	replicas := preview.Probed.Replicas
	if err := wall.AdmitProbes(probe.Ports, replicas); err != nil {
		return err
	}
	return c.probeReplicas(ctx, replicas, preview.Node.Replica)
}

func denied(cause error) error {
	return &authority.Refusal{Kind: authority.Denied, Reason: "cannot join: " + cause.Error()}
}

// probeReplicas needs one of them for a watcher, and all for a replica, since any may lead the store.
func (c candidate) probeReplicas(ctx context.Context, replicas []netip.Addr, asReplica bool) error {
	probing, cancel := context.WithCancel(ctx)
	defer cancel()
	failures := make([]error, len(replicas))
	var probes sync.WaitGroup
	for i, replica := range replicas {
		probes.Go(func() {
			failures[i] = checkWayThere(probing, replica, asReplica)
			switch {
			case failures[i] != nil:
			case !asReplica:
				cancel()
			case len(replicas) > 1:
				failures[i] = c.askToConnect(probing, replica)
			}
		})
	}
	probes.Wait()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case len(failures) > 0 && !slices.Contains(failures, nil):
		return denied(failures[0])
	case !asReplica:
		return nil
	}
	// A sick replica must not keep its replacement out. One that has just died is no longer listed at a later attempt.
	return cmp.Or(slices.DeleteFunc(failures, func(err error) bool { return errors.As(err, new(notListening)) })...)
}

// notListening says that the network works, and that a daemon of the replica is stopped.
type notListening struct{ error }

func checkWayThere(ctx context.Context, replica netip.Addr, asReplica bool) error {
	failures := reach.TryReplica(ctx, replica, asReplica)
	if len(failures) == 0 {
		return nil
	}
	err := fmt.Errorf("this node cannot connect to the replica at %s (%s); allow that in the firewalls between them, %s",
		replica, reach.Describe(failures), connectNetworks)
	for _, failure := range failures {
		if !errors.Is(failure, syscall.ECONNREFUSED) {
			return err
		}
	}
	return notListening{err}
}

// askToConnect fails only if the replica has tried, and could not.
func (c candidate) askToConnect(ctx context.Context, replica netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, otherProbeTime)
	defer cancel()
	preview, _ := c.ask(ctx, replica)
	if preview.Probed == nil {
		return nil
	}
	return c.checkWayBack("the replica at "+replica.String(), *preview.Probed)
}

func (c candidate) checkWayBack(who string, found reach.Findings) error {
	if found.Failure == "" {
		return nil
	}
	advice := "allow that in the firewalls between them,"
	if found.Source.IsValid() && !isOwn(found.Source) {
		advice = fmt.Sprintf("this node is behind NAT, and appears there as %s;", found.Source)
	}
	return fmt.Errorf("%s cannot connect to this node at %s (%s); %s %s", who, c.request.Address, found.Failure, advice, connectNetworks)
}
