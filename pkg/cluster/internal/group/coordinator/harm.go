package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/keys"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/internal/stage"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

// This file tells the coordinator which services have stopped working during a rollout, from the problems that the nodes report.

func needsBaseline(r rollout.Rollout) bool {
	return r.Phase == rollout.Rolling && len(r.Stable.Services) > 0
}

// updateBaselines comes BEFORE any turn. It reports whether the store has those that it should have.
func (c *coordinator) updateBaselines(ctx context.Context) (areStored bool, err error) {
	var ops []clientv3.Op
	for name := range c.Baselines {
		if !needsBaseline(c.Rollouts[name]) {
			ops = append(ops, clientv3.OpDelete(keys.Baselines+name))
		}
	}
	for name, r := range c.Rollouts {
		if _, exists := c.Baselines[name]; !exists && needsBaseline(r) {
			ops = append(ops, clientv3.OpPut(keys.Baselines+name, records.Encode(c.takeBaseline())))
		}
	}
	for _, op := range ops {
		if written, err := c.write(ctx, op); !written {
			return false, err
		}
	}
	return true, nil
}

// takeBaseline leaves out the texts of the problems, which would make the key of a large cluster too large.
func (c *coordinator) takeBaseline() records.Baseline {
	b := records.Baseline{}
	for node, status := range c.Live {
		b[node] = nil
		for _, problem := range status.Problems {
			if topic, _, _ := strings.Cut(problem, ": "); strings.HasPrefix(topic, "workload ") {
				b[node] = append(b[node], topic+": broken")
			}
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
	details := c.details[r.Digest]
	for _, node := range slices.Sorted(maps.Keys(b)) {
		for i, s := range r.Services[:min(len(r.Services), len(details))] {
			before := problemOf(b[node], group, s.Name, details[i].Container)
			now := problemOf(c.Live[node].Problems, group, s.Name, details[i].Container)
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
