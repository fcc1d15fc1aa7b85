//go:build !client

package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// This file has what must hold at each step. It goes by the model's truth, and shares no decision with the product.

// noticeTime is how long the cluster may take to learn of a fault, and to tell a slow node.
const noticeTime = 2 * leaseTTL

// hasUnseenFault reports whether the cluster may still take the node for one that works.
func (n *node) hasUnseenFault() bool { return time.Since(n.lastFault) < noticeTime }

func (n *node) checkMigration() {
	if n.isMigrating() {
		n.f.violate("a reboot or a config has cut the migration on " + n.Name)
	}
}

func (n *node) checkReboot(isRepair bool) {
	n.checkMigration()
	others := slices.DeleteFunc(slices.Clone(n.f.nodes), func(other *node) bool { return other == n })
	left := 0
	for _, other := range others {
		if other.votes && (other.isReachable() && !other.isShuttingDown() || other.hasUnseenFault()) {
			left++
		}
	}
	if n.votes && n.isReachable() && left <= voters/2 {
		n.f.violate("a reboot of " + n.Name + " has broken the quorum")
	}
	for group := range n.f.instances {
		hasSpare := slices.ContainsFunc(others, func(other *node) bool {
			return other.Labels[group] != "" && (other.works(group) || other.hasUnseenFault() || other.runsBad(group))
		})
		if !isRepair && n.isOneOfSeveral(group) && !hasSpare {
			n.f.violate("a reboot of " + n.Name + " has taken the last instance of " + group)
		}
	}
}

func (n *node) isOneOfSeveral(group string) bool {
	return n.works(group) && len(n.f.instances[group]) > 1 && n.f.isFounded
}

// runsBad reports whether a service fails by itself at any moment.
func (n *node) runsBad(group string) bool {
	return n.boot != nil && n.services[group] != nil && n.services[group].failsLate && !n.services[group].isStarting
}

// checkTurn is called before a group's service restarts. A turn need not wait for an instance that is down through no doing of ours.
func (n *node) checkTurn(group string, c content) {
	n.checkCanary(c)
	if c.locksOut && !n.f.approved[c.id] {
		n.f.violate(c.id + " has locked " + n.Name + " out without consent")
	}
	if group == base || group == users {
		n.checkMigration()
	}
	isInOurHands := func(other *node) bool {
		if other.isLost || other.isCut || other.hasUnseenFault() {
			return false
		}
		if other.boot == nil || other.isShuttingDown() {
			return true
		}
		s := other.services[group]
		return s != nil && s.isStarting
	}
	hasSpare := slices.ContainsFunc(n.f.nodes, func(other *node) bool {
		return other != n && other.Labels[group] != "" && !isInOurHands(other)
	})
	if n.isOneOfSeveral(group) && !hasSpare {
		n.f.violate("a turn on " + n.Name + " has taken the last instance of " + group)
	}
}

// An attempt is a node's first with a bad content.
type attempt struct {
	node *node
	at   time.Time
}

// checkCanary is called when a node starts a content. A canary that a fault has hit since proves nothing, and another takes its place.
func (n *node) checkCanary(c content) {
	attempts := n.f.tried[c.id]
	if !c.isBad() || n.f.canaries == 0 || slices.ContainsFunc(attempts, func(a attempt) bool { return a.node == n }) {
		return
	}
	proving := 0
	for _, a := range attempts {
		if a.node.lastFault.Before(a.at.Add(-noticeTime)) && !a.node.isCut && a.node.delay == 0 {
			proving++
		}
	}
	if proving >= n.f.canaries {
		n.f.violate(fmt.Sprintf("%s has reached %s, beyond its canaries", c.id, n.Name))
	}
	n.f.tried[c.id] = append(attempts, attempt{n, time.Now()})
}

func leaderKeyOf(purpose string) string {
	return map[string]string{asCoordinator: string(keys.Coordinator), asDriver: string(upgrades.DriverKey), asGitsync: string(following.Leader)}[purpose]
}

// checkWrite is called under the store's lock.
func (f *fleet) checkWrite(c kvtest.Commit) {
	if node, purpose, isController := strings.Cut(c.Client, " "); isController {
		key := leaderKeyOf(" " + purpose)
		isElection := slices.ContainsFunc(c.Events, func(e *mvccpb.Event) bool { return string(e.Kv.Key) == key })
		if leader := c.Get(key); !isElection && (leader == nil || string(leader.Value) != node) {
			f.violate(fmt.Sprintf("%s has written %s after it was deposed", c.Client, c.Events[0].Kv.Key))
		}
	}
	hasEvent := slices.ContainsFunc(c.Events, func(e *mvccpb.Event) bool {
		return e.Type == mvccpb.PUT && strings.HasPrefix(string(e.Kv.Key), layout.Events)
	})
	for _, e := range c.Events {
		f.checkRevision(c, e)
		f.noteVersion(e)
		change := changeOf(e)
		f.checkLabels(c, e, hasEvent)
		if change != "" {
			f.note(change)
		}
		if change != "" && !hasEvent {
			f.violate("no event says that " + change)
		}
		if *isVerbose {
			f.note(fmt.Sprintf("    %q: %s %s %.700s", c.Client, e.Type, e.Kv.Key, e.Kv.Value))
		}
	}
}

// changeOf describes a write that an operator would look for among the events, or returns "".
func changeOf(e *mvccpb.Event) string {
	key, before := string(e.Kv.Key), e.PrevKv.GetValue()
	switch {
	case e.Type != mvccpb.PUT:
	case strings.HasPrefix(key, layout.Specs):
		g, _ := keys.Specs.At("").Decode(e.Kv.Value)
		return fmt.Sprintf("%s has revision %d", strings.TrimPrefix(key, layout.Specs), g.Latest().Number)
	case strings.HasPrefix(key, layout.Rollouts):
		old, _ := keys.Rollouts.At("").Decode(before)
		r, _ := keys.Rollouts.At("").Decode(e.Kv.Value)
		if r.Phase != rollout.Rolling && (r.Phase != old.Phase || r.Target.Number != old.Target.Number) {
			return fmt.Sprintf("revision %d of %s is %s (%v)", r.Target.Number, strings.TrimPrefix(key, layout.Rollouts), r.Phase, r.Failure.Err())
		}
	case key == layout.UpgradeOrders:
		return "the orders for upgrades have changed"
	case strings.HasPrefix(key, layout.UpgradeCourses):
		old, _ := upgrades.Courses.At("").Decode(before)
		c, _ := upgrades.Courses.At("").Decode(e.Kv.Value)
		if c.Phase != old.Phase && slices.Contains([]rollout.Phase{rollout.Done, rollout.Paused, rollout.Reverted}, c.Phase) {
			return fmt.Sprintf("the upgrade is %s (%s)", c.Phase, c.Failure)
		}
	}
	return ""
}
