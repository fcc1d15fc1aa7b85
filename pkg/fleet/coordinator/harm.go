package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file tells the coordinator what has stopped working during a rollout, from the findings that the nodes report.

// updateBaselines comes BEFORE any turn. It reports whether the store has the baselines that it should have.
func (c *coordinator) updateBaselines(ctx context.Context) (areStored bool, err error) {
	var ops []clientv3.Op
	for name := range c.Baselines {
		if c.Rollouts[name].Phase != rollout.Rolling {
			ops = append(ops, clientv3.OpDelete(layout.Baselines+name))
		}
	}
	for name, r := range c.Rollouts {
		if r.Phase != rollout.Rolling {
			continue
		}
		if next := c.nextBaseline(name); !maps.EqualFunc(next, c.Baselines[name], slices.Equal) {
			ops = append(ops, clientv3.OpPut(layout.Baselines+name, records.Encode(next)))
		}
	}
	for _, op := range ops {
		if written, err := c.write(ctx, op); !written {
			return false, err
		}
	}
	return true, nil
}

// broken ends each line of a baseline. That is the format of every release, without the causes, which would make the key of a large cluster too large.
const broken = ": broken"

// nextBaseline adds each node as soon as that can say what works. It forgets what has recovered, which has no excuse if it
// breaks again. A project's service recovers only in a soak: at other times it may just have been started again.
func (c *coordinator) nextBaseline(group string) keys.Baseline {
	b := keys.Baseline{}
	maps.Copy(b, c.Baselines[group])
	isConfig, batch := !isProject(c.Rollouts[group]), c.Rollouts[group].Batch
	for node := range c.Live {
		before, isRecorded := b[node]
		if isRecorded && len(before) == 0 {
			continue
		}
		now, isKnown := brokenOn(group, isConfig, c.Live[node].Findings)
		switch {
		case !isKnown:
		case !isRecorded:
			b[node] = now
		case isConfig, batch.Soaks && batch.HasCanary(node):
			b[node] = slices.DeleteFunc(slices.Clone(before), func(line string) bool { return !slices.Contains(now, line) })
		}
	}
	return b
}

func isProject(r rollout.Rollout) bool {
	return len(r.Target.Services) > 0 || r.Target.Digest == "" && len(r.Stable.Services) > 0
}

// brokenOn returns a node's lines of a baseline, unless the node has not looked at everything.
func brokenOn(group string, isConfig bool, findings []finding.Finding) (lines []string, isKnown bool) {
	isKnown = true
	for _, f := range findings {
		hidesChecks := isConfig && f.Conceals(finding.Scope{Kind: finding.HealthCheck})
		isKnown = isKnown && !hidesChecks && !f.Conceals(finding.Scope{Kind: finding.Workload, Application: group})
		if f.Kind == finding.Workload && !isConfig {
			lines = append(lines, baselineLine(f))
		}
	}
	if isConfig {
		for _, f := range concerning(group, findings) {
			lines = append(lines, f.Topic()+broken)
		}
	}
	return lines, isKnown
}

// concerning returns the problems that a group's config may cause. They are of the kinds that a node judges in its turn.
func concerning(group string, findings []finding.Finding) (all []finding.Finding) {
	for _, f := range findings {
		if f.Severity != finding.Problem || f.Application != "" && f.Application != group {
			continue
		}
		switch {
		case f.Kind.Traits().IsOfConfig:
			all = append(all, f)
		case f.Kind == finding.Health:
			for _, check := range f.Checks {
				all = append(all, finding.Finding{Kind: finding.HealthCheck, Subject: finding.Subject{Name: check}, Cause: "it fails"})
			}
		}
	}
	return all
}

// An ailmentID stays the same while the text of a problem changes.
type ailmentID struct{ group, node, topic string }

// harm has an entry for each group on trial whose nodes have new problems.
func (c *coordinator) harm(state rollout.State, now time.Time) map[string]stage.Harm {
	all, idleSince, ailingSince := map[string]stage.Harm{}, map[string]time.Time{}, map[ailmentID]time.Time{}
	for name, b := range c.Baselines {
		ailments := c.ailmentsSince(b, name, c.Rollouts[name].Target)
		for _, f := range c.problemsSince(b, name) {
			id := ailmentID{name, f.Node, f.Topic()}
			ailingSince[id] = cmp.Or(c.ailingSince[id], now)
			ailments = append(ailments, stage.Ailment{Node: f.Node, Problem: f.Topic() + ": " + f.Error(), IsDown: f.Kind == finding.Down, Age: now.Sub(ailingSince[id])})
		}
		if len(ailments) == 0 {
			continue
		}
		hasServices := slices.ContainsFunc(ailments, func(a stage.Ailment) bool { return a.Service != "" })
		if hasServices && len(state.Status(name).With(rollout.Applying)) == 0 {
			idleSince[name] = cmp.Or(c.idleSince[name], now)
		}
		all[name] = stage.Harm{Ailments: ailments, Idle: now.Sub(cmp.Or(idleSince[name], now))}
	}
	c.idleSince, c.ailingSince = idleSince, ailingSince
	return all
}

// problemsSince returns the nodes that have gone down and, for a config, the new problems of the nodes that are not in a turn.
func (c *coordinator) problemsSince(b keys.Baseline, group string) (all []finding.Finding) {
	for _, node := range slices.Sorted(maps.Keys(b)) {
		if _, isUp := c.Live[node]; !isUp {
			all = append(all, finding.Finding{Kind: finding.Down, Subject: finding.Subject{Node: node}, Cause: "it is off, or cut off from the store"})
			continue
		}
		if isProject(c.Rollouts[group]) {
			continue
		}
		for _, f := range concerning(group, c.Live[node].Findings) {
			mayBeOfTurn := c.Progress[node].Turn != nil && f.Application == ""
			if !mayBeOfTurn && !slices.Contains(b[node], f.Topic()+broken) {
				f.Node = node
				all = append(all, f)
			}
		}
	}
	return all
}

// ailmentsSince returns the services of a revision that do not work on a node, and that the baseline does not have as broken there.
func (c *coordinator) ailmentsSince(b keys.Baseline, group string, r rollout.Revision) (all []stage.Ailment) {
	for _, node := range slices.Sorted(maps.Keys(b)) {
		now := c.Live[node].Findings
		for _, s := range r.Services {
			at := slices.IndexFunc(now, func(f finding.Finding) bool {
				return f.Kind == finding.Workload && f.Application == group && f.Service == s.Name
			})
			if at >= 0 && !slices.Contains(b[node], baselineLine(now[at])) {
				all = append(all, stage.Ailment{Node: node, Service: s.Name, Problem: now[at].Error()})
			}
		}
	}
	return all
}

// baselineLine names a workload by its service, because the rollout may give its container another name.
func baselineLine(f finding.Finding) string {
	if f.Service != "" {
		f.Name = f.Application + "/" + f.Service
	}
	return f.Topic() + broken
}
