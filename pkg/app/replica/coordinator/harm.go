package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/app/store/keys"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/app/store/stage"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// This file tells the coordinator which services have stopped working during a rollout, from the findings that the nodes report.

func needsBaseline(r rollout.Rollout) bool {
	return r.Phase == rollout.Rolling && len(r.Stable.Services) > 0
}

// updateBaselines comes BEFORE any turn. It reports whether the store has the baselines that it should have.
func (c *coordinator) updateBaselines(ctx context.Context) (areStored bool, err error) {
	var ops []clientv3.Op
	for name := range c.Baselines {
		if !needsBaseline(c.Rollouts[name]) {
			ops = append(ops, clientv3.OpDelete(keys.Baselines+name))
		}
	}
	for name, r := range c.Rollouts {
		if _, exists := c.Baselines[name]; !exists && needsBaseline(r) {
			ops = append(ops, clientv3.OpPut(keys.Baselines+name, records.Encode(c.takeBaseline(name))))
		}
	}
	for _, op := range ops {
		if written, err := c.write(ctx, op); !written {
			return false, err
		}
	}
	return true, nil
}

// findingsOf returns none for a node that is down.
func (c *coordinator) findingsOf(node string, services []finding.Subject) []finding.Finding {
	live := c.Live[node]
	return judge.Node(node, &registry.Status{Compose: live.Compose, Problems: live.Problems, Findings: live.Findings}, services)
}

// takeBaseline writes the format that every release has stored. It leaves out the causes, which
// would make the key of a large cluster too large, and each node that cannot say which of the group's services work.
func (c *coordinator) takeBaseline(group string) records.Baseline {
	b := records.Baseline{}
	for node := range c.Live {
		var broken []string
		isKnown := true
		for _, f := range c.findingsOf(node, nil) {
			isKnown = isKnown && !f.Conceals(finding.Scope{Kind: finding.Workload, Application: group})
			if f.Service != "" { // the rollout may give its container another name
				f.Name = f.Application + "/" + f.Service
			}
			if f.Kind == finding.Workload {
				broken = append(broken, f.Topic()+": broken")
			}
		}
		if isKnown {
			b[node] = broken
		}
	}
	return b
}

// harm has an entry for each Compose project on trial that has new problems.
func (c *coordinator) harm(state rollout.State, now time.Time) map[string]stage.Harm {
	all, idleSince := map[string]stage.Harm{}, map[string]time.Time{}
	for name, b := range c.Baselines {
		ailments := c.ailmentsSince(b, name, c.Rollouts[name].Target)
		if len(ailments) == 0 {
			continue
		}
		inTurn := slices.ContainsFunc(state.Status(name).Members, func(m rollout.Member) bool { return m.Standing == rollout.Applying })
		if !inTurn {
			idleSince[name] = cmp.Or(c.idleSince[name], now)
		}
		all[name] = stage.Harm{Ailments: ailments, Idle: now.Sub(cmp.Or(idleSince[name], now))}
	}
	c.idleSince = idleSince
	return all
}

func (c *coordinator) ailmentsSince(b records.Baseline, group string, r rollout.Revision) (all []stage.Ailment) {
	var services []finding.Subject
	for i, details := range c.details[r.Digest][:min(len(r.Services), len(c.details[r.Digest]))] {
		services = append(services, finding.Subject{Application: group, Service: r.Services[i].Name, Container: details.Container})
	}
	for _, node := range slices.Sorted(maps.Keys(b)) {
		before, now := finding.FromEarlierNode(b[node], nil, services), c.findingsOf(node, services)
		for _, s := range services {
			isAboutIt := func(f finding.Finding) bool {
				return f.Kind == finding.Workload && f.Application == group && f.Service == s.Service
			}
			if at := slices.IndexFunc(now, isAboutIt); at >= 0 && !slices.ContainsFunc(before, isAboutIt) {
				all = append(all, stage.Ailment{Node: node, Service: s.Service, Problem: now[at].Error()})
			}
		}
	}
	return all
}
