package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file gives the coordinator what the order of a change depends on. It reads that from the
// services' definitions, so no revision has to store it.

// readDetails returns a job for each group that is not at rest, and has a revision whose details are not known.
func (c *coordinator) readDetails(state rollout.State) (jobs []runner.Job) {
	kept := map[string][]stage.Details{}
	for name, group := range c.Groups {
		if !slices.ContainsFunc(group.Revisions, func(r rollout.Revision) bool { return len(r.Services) > 0 }) || atRest(state, name) {
			continue
		}
		var missing []string
		for _, r := range group.Revisions {
			if list, isKnown := c.details[r.Digest]; isKnown {
				kept[r.Digest] = list
			} else if len(r.Services) > 0 {
				missing = append(missing, r.Digest)
			}
		}
		if len(missing) == 0 {
			continue
		}
		jobs = append(jobs, runner.Job{Name: "details of " + name, Run: func(ctx context.Context, store *clientv3.Client) (runner.Outcome, error) {
			read, err := detailsOf(ctx, store, name, missing)
			return func() { maps.Copy(c.details, read) }, err
		}})
	}
	c.details = kept
	return jobs
}

func (c *coordinator) known(state rollout.State, now time.Time) stage.Known {
	known := stage.Known{Details: c.details, Queues: map[string][]string{}, Bars: c.Bars}
	for key := range c.Queued {
		lock, rest, _ := strings.Cut(key, "/")
		node, _, _ := strings.Cut(rest, "/")
		known.Queues[node] = append(known.Queues[node], lock)
	}
	known.Harm, known.TurnAges = c.harm(state, now), c.turnAges(now)
	known.RolloutAges, known.Checks = map[string]time.Duration{}, map[string]stage.Checks{}
	for name, r := range c.Rollouts {
		known.Checks[name] = r.Batch.Checks(name, func(node string) map[string]bool { return c.Live[node].SoakChecks })
		known.RolloutAges[name] = now.Sub(c.Versions[layout.GroupRollouts+name].Seen)
	}
	known.Handoffs = map[string]stage.Handoff{}
	for name, claim := range c.Claims {
		if claim.Handoff.To != "" {
			known.Handoffs[name] = stage.Handoff(claim.Handoff)
		}
	}
	return known
}

// A turnState changes when a turn is cancelled, after which it has its whole time again for the revert.
type turnState struct {
	id          string
	isCancelled bool
}

func (c *coordinator) turnAges(now time.Time) map[string]time.Duration {
	c.turns.Advance(now)
	ages := map[string]time.Duration{}
	for _, progress := range c.Progress {
		for _, p := range progress.ByTurn() {
			ages[p.Turn.ID] = c.turns.Of(turnState{p.Turn.ID, p.Turn.Cancelled})
		}
	}
	return ages
}

// atRest reports whether every node has a group's goal, and that stays so.
func atRest(state rollout.State, name string) bool {
	status := state.Status(name)
	return status.Phase != rollout.Rolling && !slices.ContainsFunc(status.Members, func(m rollout.Member) bool { return m.Standing != rollout.Current })
}

// readProject fails only with the store. No node can get a definition that is lost or damaged, and it must not hold up other groups.
// services has those that were read before, by the IDs of their definitions, and gets the new ones.
func readProject(ctx context.Context, store clientv3.KV, group, digest string, services map[string]project.Service) (project.Manifest, error) {
	text, err := keys.Document(group, digest).Get(ctx, store)
	if err != nil {
		return project.Manifest{}, err
	}
	m, _ := project.ParseManifest(text)
	for _, e := range m.Services {
		if _, isRead := services[e.DefinitionID]; isRead {
			continue
		}
		packed, err := keys.Definition(group, e.DefinitionID).Get(ctx, store)
		if err != nil {
			return project.Manifest{}, err
		}
		s, _ := project.ParseService(packed)
		s.Files = nil // they may be large
		services[e.DefinitionID] = s
	}
	return m, nil
}

func detailsOf(ctx context.Context, store clientv3.KV, group string, digests []string) (map[string][]stage.Details, error) {
	all, services := map[string][]stage.Details{}, map[string]project.Service{}
	for _, digest := range digests {
		m, err := readProject(ctx, store, group, digest, services)
		if err != nil {
			return nil, err
		}
		var list []stage.Details
		for _, e := range m.Services {
			d := stage.DetailsOf(e.DefinitionID, services[e.DefinitionID])
			d.Mode, d.IsSkipped = fmt.Sprint(e.Balanced, e.Consent), e.IsSkipped
			list = append(list, d)
		}
		all[digest] = list
	}
	return all, nil
}

// storeBars succeeds only if the node has neither returned nor queued for a lock meanwhile. A node
// returns or queues first and THEN reads its bars, so either it sees the bars, or the coordinator sees the node.
func (c *coordinator) storeBars(node string, bars project.Bars) runner.Steps {
	w := keys.Bars.At(node).Put(bars)
	if len(bars) == 0 {
		w = keys.Bars.At(node).Delete()
	}
	seen := c.Loaded
	for key := range c.Queued {
		seen = max(seen, c.Revision(layout.Locks+key))
	}
	return write(w, c.Unchanged(layout.Live+node), keyspace.Map[string](layout.Locks).NoneAfter(seen))
}
