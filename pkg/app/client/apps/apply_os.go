package apps

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	clusterevents "github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// This file plans `os` of corebox.yaml. Package upgrades decides what that means for the releases.

func (a *DirectoryChange) planOS(ctx context.Context) (*section, error) {
	state, err := upgrades.Read(ctx, a.client.Store)
	if err != nil {
		return nil, errcode.NoStore.Mark(err)
	}
	earlier := state.Orders.Declared
	d, isConcerned := a.declaration(earlier)
	if !isConcerned {
		return nil, nil
	}
	p := &section{content: rollout.Digest([]byte("os " + d.String()))}
	isDeployer := a.client.groups().IsDeployer() // who takes nothing over
	hasSameOwner := d.Origin == earlier.Origin && d.IsFollowed == earlier.IsFollowed
	if d.String() == earlier.String() && (hasSameOwner || isDeployer) {
		return p, nil
	}
	if isDeployer && !a.request.DryRun {
		return nil, errors.New("a deployer cannot change it, so an operator has to apply the directory first")
	}
	nodes, _, err := registry.List(ctx, a.client.Store)
	if err != nil {
		return nil, errcode.NoStore.Mark(err)
	}
	givenUp := state.Ahead(d, nodes)
	if len(givenUp) > 0 {
		summary := fmt.Sprintf("goes back from %s to the older version %s", strings.Join(givenUp, " and "), d.Version)
		text := "this " + summary + "; the nodes reboot outside their windows too, and their data stays as it is"
		p.risks = []sectionRisk{{id: "older than " + strings.Join(givenUp, " "), text: text, summary: summary}}
	}
	next := state
	next.Orders = state.Declaring(d, givenUp, a.client.Author, time.Now())
	p.lines = []string{upgrades.Effects(state.Orders, next.Orders)}
	for _, f := range next.VersionFindings(nodes, time.Now()) {
		p.lines = append(p.lines, f.Error())
	}
	p.run = func(ctx context.Context) error {
		labelled, _, err := registry.List(ctx, a.client.Store) // the file's labels are set by now
		if err == nil {
			_, err = upgrades.Request{Options: d.Options}.StrategyFor(labelled)
		}
		if err != nil {
			return err
		}
		ctx = clusterevents.With(ctx, clusterevents.Event{Target: "upgrades", Detail: p.lines[0]})
		return keyspace.Commit(ctx, a.client.Store, []keyspace.Condition{upgrades.OrdersKey.Unchanged(state.Revision)}, upgrades.OrdersKey.Put(next.Orders))
	}
	return p, nil
}

// declaration returns what the directory declares. A directory without `os` is concerned only with a declaration of its own.
// That of a followed repository stays the follower's, also after a new URL, or after somebody has applied a clone.
func (a *DirectoryChange) declaration(earlier upgrades.Declaration) (d upgrades.Declaration, isConcerned bool) {
	system, isFollower, isSameOrigin := a.dir.Cluster.OS, a.request.Ledger != nil, earlier.Origin == a.request.Origin
	if system == nil {
		return d, earlier.String() != "" && (isSameOrigin || isFollower && earlier.IsFollowed)
	}
	isFollowed := isFollower || isSameOrigin && earlier.IsFollowed
	return upgrades.Declaration{Version: system.Version, Options: system.Options, Origin: a.request.Origin, IsFollowed: isFollowed}, true
}
