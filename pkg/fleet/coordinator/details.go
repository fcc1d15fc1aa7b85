package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file gives the coordinator what the order of a change depends on. It reads that from the
// services' definitions, so no revision has to store it.

// known reads the revisions of the groups that are not at rest, unless it has them.
func (c *coordinator) known(ctx context.Context, state rollout.State) (stage.Known, error) {
	details := map[string][]stage.Details{}
	for name, group := range c.Groups {
		if atRest(state, name) {
			continue
		}
		byDefinition := map[string]stage.Details{}
		for _, r := range group.Revisions {
			list, isKnown := c.details[r.Digest]
			if !isKnown && len(r.Services) > 0 {
				var err error
				list, err = readDetails(ctx, c.store, name, r.Digest, byDefinition)
				if err != nil {
					return stage.Known{}, err
				}
			}
			details[r.Digest] = list
		}
	}
	c.details = details
	known := stage.Known{Details: details, Queues: map[string][]string{}, Bars: c.Bars}
	for key := range c.Queued {
		lock, rest, _ := strings.Cut(key, "/")
		node, _, _ := strings.Cut(rest, "/")
		known.Queues[node] = append(known.Queues[node], lock)
	}
	known.Harm, known.TurnAges = c.harm(state, time.Now()), c.turnAges(time.Now())
	known.RolloutAges, known.Checks = map[string]time.Duration{}, map[string]stage.Checks{}
	for name, r := range c.Rollouts {
		known.Checks[name] = r.Batch.Checks(name, func(node string) map[string]bool { return c.Live[node].SoakChecks })
		known.RolloutAges[name] = time.Since(c.Versions[layout.GroupRollouts+name].Seen)
	}
	known.Handoffs = map[string]stage.Handoff{}
	for name, claim := range c.Claims {
		if claim.Handoff.To != "" {
			known.Handoffs[name] = stage.Handoff(claim.Handoff)
		}
	}
	return known, nil
}

// A turnState changes when a turn is cancelled, after which it has its whole time again for the revert.
type turnState struct {
	id          string
	isCancelled bool
}

func (c *coordinator) turnAges(now time.Time) map[string]time.Duration {
	ages, seen := map[string]time.Duration{}, map[turnState]time.Time{}
	for _, progress := range c.Progress {
		for _, p := range progress.ByTurn() {
			key := turnState{p.Turn.ID, p.Turn.Cancelled}
			seen[key] = cmp.Or(c.turnsSeen[key], now)
			ages[key.id] = now.Sub(seen[key])
		}
	}
	c.turnsSeen = seen
	return ages
}

// atRest reports whether every node has a group's goal, and that stays so.
func atRest(state rollout.State, name string) bool {
	status := state.Status(name)
	return status.Phase != rollout.Rolling && !slices.ContainsFunc(status.Members, func(m rollout.Member) bool { return m.Standing != rollout.Current })
}

// readDetails fails only with the store. No node can get a definition that is lost or damaged, and it must not hold up other groups.
func readDetails(ctx context.Context, store clientv3.KV, group, digest string, byDefinition map[string]stage.Details) (list []stage.Details, err error) {
	text, err := keys.Get(ctx, store, string(keys.Document(group, digest)))
	if err != nil {
		return nil, err
	}
	m, _ := project.ParseManifest(text)
	for _, e := range m.Services {
		if _, read := byDefinition[e.DefinitionID]; !read {
			packed, err := keys.Get(ctx, store, string(keys.Definition(group, e.DefinitionID)))
			if err != nil {
				return nil, err
			}
			s, _ := project.ParseService(packed)
			byDefinition[e.DefinitionID] = stage.DetailsOf(e.DefinitionID, s)
		}
		d := byDefinition[e.DefinitionID]
		d.Mode, d.IsSkipped = fmt.Sprint(e.Balanced, e.Consent), e.IsSkipped
		list = append(list, d)
	}
	return list, nil
}

// storeBars succeeds only if the node has neither returned nor queued for a lock meanwhile. A node
// returns or queues first and THEN reads its bars, so either it sees the bars, or the coordinator sees the node.
func (c *coordinator) storeBars(ctx context.Context, node string, bars project.Bars) (written bool, err error) {
	op := clientv3.OpPut(layout.Bars+node, records.Encode(bars))
	if len(bars) == 0 {
		op = clientv3.OpDelete(layout.Bars + node)
	}
	seen := c.Loaded
	for key := range c.Queued {
		seen = max(seen, c.Versions[layout.Locks+key].Revision)
	}
	sameQueues := clientv3.Compare(clientv3.ModRevision(layout.Locks), "<", seen+1).WithPrefix()
	return c.write(ctx, op, c.Unchanged(layout.Live+node), sameQueues)
}
