package group

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/stage"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

// This file tells the coordinator which services have stopped working during a rollout, from the problems that the nodes report.

// A baseline is how the nodes were before a group's rollout. A coordinator that takes one over begins with how they are then.
type baseline struct {
	live      map[string]abilities
	idleSince time.Time // zero unless there are ailments, and no turn that could end them
}

// harm has an entry for each Compose project on trial that has new problems.
func (c *coordinator) harm(state rollout.State, now time.Time) map[string]stage.Harm {
	all, baselines := map[string]stage.Harm{}, map[string]baseline{}
	for name, r := range c.rollouts {
		if r.Phase != rollout.Rolling || len(r.Stable.Services) == 0 {
			continue
		}
		b, hasBegun := c.baselines[name]
		if !hasBegun {
			b.live = maps.Clone(c.live)
		}
		ailments := c.ailmentsSince(b, name, r.Target)
		inTurn := slices.ContainsFunc(state.Status(name).Members, func(m rollout.Member) bool { return m.Standing == rollout.Applying })
		if inTurn || len(ailments) == 0 {
			b.idleSince = time.Time{}
		} else if b.idleSince.IsZero() {
			b.idleSince = now
		}
		if len(ailments) > 0 {
			all[name] = stage.Harm{Ailments: ailments, Idle: now.Sub(cmp.Or(b.idleSince, now))}
		}
		baselines[name] = b
	}
	c.baselines = baselines
	return all
}

func (c *coordinator) ailmentsSince(b baseline, group string, r rollout.Revision) (all []stage.Ailment) {
	details := c.details[r.Digest]
	for _, node := range slices.Sorted(maps.Keys(b.live)) {
		for i, s := range r.Services[:min(len(r.Services), len(details))] {
			before := problemOf(b.live[node].Problems, group, s.Name, details[i].Container)
			now := problemOf(c.live[node].Problems, group, s.Name, details[i].Container)
			if before == "" && now != "" {
				all = append(all, stage.Ailment{Node: node, Service: s.Name, Problem: now})
			}
		}
	}
	return all
}

// problemOf finds a service among a node's problems, which name it or one of its containers.
func problemOf(problems []string, group, service, container string) string {
	for _, problem := range problems {
		topic, text, _ := strings.Cut(problem, ": ")
		name, isWorkload := strings.CutPrefix(topic, "workload ")
		isReplica := strings.TrimRight(name, "0123456789") == group+"-"+service+"-"
		isOurs := isReplica || name == container || name == group+"/"+service
		if isWorkload && isOurs {
			return text
		}
	}
	return ""
}
