package agent

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// rehearsalInterval is how soon noded tries again to confine the node, and notices that its mark was removed.
const rehearsalInterval = 5 * time.Second

// A purpose is what the store says about the cluster.
type purpose int

const (
	unread purpose = iota
	inEarnest
	rehearsing
)

// runRehearsal marks the node if its cluster is a rehearsal, and keeps a marked node confined. It never removes the mark,
// because the applications would then act beside their originals.
func runRehearsal(ctx context.Context, env *Env) error {
	stored := newCell(unread)
	stop := start(ctx, func(ctx context.Context) {
		followRecords(ctx, env, layout.Recovery, func(byRest map[string]savedcluster.Recovery) {
			if byRest[""].IsRehearsal {
				stored.set(rehearsing)
			} else {
				stored.set(inEarnest)
			}
		})
	})
	defer stop()
	for {
		now, changed := stored.get()
		if now == rehearsing || rehearsal.IsOn(string(env.Root)) {
			return keepConfined(ctx, env, stored)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// keepConfined returns when ctx ends, or when the node is no rehearsal any more.
func keepConfined(ctx context.Context, env *Env, stored *cell[purpose]) error {
	socket, err := ruleset.Subscribe()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var following sync.WaitGroup
	defer following.Wait()
	defer cancel(nil)
	edits, peers := newCell(0), newCell(rehearsal.Read(string(env.Root)).Peers)
	following.Go(func() { followPeers(ctx, env, peers) })
	following.Go(func() {
		cancel(ruleset.Watch(ctx, socket, 0, func() bool {
			edits.update(func(count int) int { return count + 1 })
			return true
		}))
	})
	filter, report := confine.Filter{Root: string(env.Root)}, env.reporter()
	defer report()
	for {
		now, purposeChanged := stored.get()
		addresses, peersChanged := peers.get()
		_, edited := edits.get()
		var failure error
		if now == rehearsing {
			failure = rehearsal.Mark{Peers: addresses}.Save(filter.Root)
		}
		isOn := rehearsal.IsOn(filter.Root)
		if failure == nil {
			failure = filter.Keep()
		}
		if failure == nil && !isOn {
			return nil
		}
		report(describeRehearsal(now, failure))
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-purposeChanged:
		case <-peersChanged:
		case <-edited:
		case <-cadence.Next(rehearsalInterval):
		}
	}
}

// describeRehearsal returns a warning only if the node is confined, and should be.
func describeRehearsal(now purpose, failure error) finding.Finding {
	switch {
	case failure != nil:
		return finding.Finding{Kind: rehearsal.Kind, Cause: failure.Error()}
	case now == inEarnest:
		const cause = "the node has rehearsed a recovery, and is still cut off; install it anew, or remove the rehearsal's containers and then "
		return finding.Finding{Kind: rehearsal.Kind, Cause: cause + rehearsal.File}
	}
	return finding.Finding{Kind: rehearsal.Kind, Severity: finding.Warning, Cause: rehearsal.Notice, Remedy: finding.Remedy{Next: finding.Appctl("ls", "")}}
}

func followPeers(ctx context.Context, env *Env, peers *cell[[]netip.Addr]) {
	followRecords(ctx, env, layout.Nodes, func(byName map[string]registry.Node) {
		var all []netip.Addr
		for _, n := range byName {
			all = append(all, n.Address, n.SecondAddress)
		}
		slices.SortFunc(all, netip.Addr.Compare)
		peers.set(slices.DeleteFunc(all, func(a netip.Addr) bool { return !a.IsValid() }))
	})
}

// markingRehearsal marks the node BEFORE a turn, which on a node that has just joined may come before runRehearsal's first look.
func markingRehearsal(env *Env, machine follower.Machine) follower.Machine {
	return func(ctx context.Context, request follower.Request) (follower.Reply, error) {
		if request.Verb == follower.Try && !rehearsal.IsOn(string(env.Root)) {
			if err := markIfRehearsal(ctx, env); err != nil {
				return follower.Reply{}, err
			}
		}
		return machine(ctx, request)
	}
}

func markIfRehearsal(ctx context.Context, env *Env) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	isRehearsal, err := records.IsRehearsal(ctx, env.Store)
	if err != nil || !isRehearsal {
		return err
	}
	return rehearsal.Mark{}.Save(string(env.Root))
}
