package coordinator

import (
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/baseline"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// This file tells the coordinator what has stopped working during a rollout, from the findings that the nodes report.

// updateBaselines comes BEFORE any turn.
func (c *coordinator) updateBaselines() (all []runner.Txn) {
	for name := range c.Baselines {
		if c.Rollouts[name].Phase != rollout.Rolling {
			all = append(all, runner.Txn{Then: []keyspace.Write{keys.Baselines.At(name).Delete()}})
		}
	}
	for name, r := range c.Rollouts {
		if r.Phase != rollout.Rolling {
			continue
		}
		if next := c.nextBaseline(name); !maps.EqualFunc(next, c.Baselines[name], slices.Equal) {
			all = append(all, runner.Txn{Then: []keyspace.Write{keys.Baselines.At(name).Put(next)}})
		}
	}
	return all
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
			b[node] = baseline.Lasting(before, func(line string) baseline.State { return baseline.Of(!slices.Contains(now, line)) })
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
func concerning(group string, findings []finding.Finding) []finding.Finding {
	return slices.DeleteFunc(baseline.Problems(findings), func(f finding.Finding) bool {
		isOfConfig := f.Kind.Traits().IsOfConfig || f.Kind == finding.HealthCheck
		return !isOfConfig || f.Application != "" && f.Application != group
	})
}

// An ailmentID stays the same while the text of a problem changes.
type ailmentID struct{ group, node, topic string }

// harm has an entry for each group on trial whose nodes have new problems.
func (c *coordinator) harm(state rollout.State, now time.Time) map[string]stage.Harm {
	c.idle.Advance(now)
	c.ailing.Advance(now)
	all := map[string]stage.Harm{}
	for name, b := range c.Baselines {
		ailments := c.ailmentsSince(b, name, c.Rollouts[name].Target)
		for _, f := range c.problemsSince(b, name) {
			var age time.Duration
			if isRebooting := f.Kind == finding.Down && c.source.Permits[f.Node].IsGranted(); !isRebooting {
				age = c.ailing.Of(ailmentID{name, f.Node, f.Topic()})
			}
			ailments = append(ailments, stage.Ailment{Node: f.Node, Problem: f.Topic() + ": " + f.Error(), IsDown: f.Kind == finding.Down, Age: age})
		}
		if len(ailments) == 0 {
			continue
		}
		hasServices := slices.ContainsFunc(ailments, func(a stage.Ailment) bool { return a.Service != "" })
		harm := stage.Harm{Ailments: ailments}
		if hasServices && len(state.Status(name).With(rollout.Applying)) == 0 {
			harm.Idle = c.idle.Of(name)
		}
		all[name] = harm
	}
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
			if !mayBeOfTurn && baseline.Excusing(b[node]...).Expects(f.Topic()+broken) {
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
			if at >= 0 && baseline.Excusing(b[node]...).Expects(baselineLine(now[at])) {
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
