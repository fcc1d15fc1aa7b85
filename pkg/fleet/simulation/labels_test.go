//go:build !client

package simulation

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// This file has the labels of corebox.yaml, and the rules for them. Commits set only the label rack, which no group selects.

const (
	rack       = "rack"
	rackByHand = "hand-" // + the commit that the cluster was following
)

// rackOf returns the label that a commit gives the ith node, or "". Most commits change it.
func rackOf(commit string, i int) string {
	serial, _ := strconv.Atoi(strings.TrimPrefix(commit, "commit"))
	return []string{"", "a", "b", "b"}[(serial+i)%4]
}

// nodesOf returns the part of corebox.yaml in a commit, or "". It also names a node that never joins.
func (f *fleet) nodesOf(commit string) string {
	if !f.hasRacks {
		return ""
	}
	text := "nodes:\n"
	for i := range f.size + 1 {
		if value := rackOf(commit, i); value != "" {
			text += fmt.Sprintf("  n%d: {labels: {rack: %s}}\n", i+1, value)
		}
	}
	return text
}

// changeNode has an operator change a node's rack, or another node take its name. It ignores a command that fails.
func (f *fleet) changeNode(random *rand.Rand) {
	if !f.hasRacks || random.IntN(2) == 0 {
		return
	}
	n, isByHand, isAdmitted := f.nodes[random.IntN(f.size)], random.IntN(2) == 0, random.IntN(2) == 0
	ctx, cancel := context.WithTimeout(f.ctx, time.Second)
	defer cancel()
	followed, err := keys.FollowState.Get(ctx, f.operator.Client)
	if err != nil {
		return
	}
	_, _ = registry.Change(ctx, f.operator.Client, n.Name, func(stored *registry.Node) error {
		if isByHand && stored.Declared[rack] != "" {
			stored.EditedDuring = followed.Attempt.Head
			return stored.Grant(registry.Labels{rack: rackByHand + followed.Attempt.Head}, nil)
		}
		*stored = n.Node
		stored.Admitted = isAdmitted
		return nil
	})
}

// checkLabels is called under the store's lock, for each write.
func (f *fleet) checkLabels(c kvtest.Commit, e *mvccpb.Event, hasEvent bool) {
	key := string(e.Kv.Key)
	isOfNode := strings.HasPrefix(key, layout.Nodes)
	isByController := strings.Contains(c.Client, " ")
	if !isByController || !isOfNode && !strings.HasPrefix(key, layout.DeclaredLabels) {
		return
	}
	if !hasEvent {
		f.violate("no event says that " + key + " has changed")
	}
	if !isOfNode {
		return
	}
	old, _ := registry.Nodes.At("").Decode(e.PrevKv.GetValue())
	next, _ := registry.Nodes.At("").Decode(e.Kv.Value)
	followed, _ := keys.FollowState.Decode(c.Get(layout.FollowState).GetValue())
	before, after := old.Labels[rack], next.Labels[rack]
	f.note(fmt.Sprintf("%s has the rack %q", next.Name, after))
	isNewGrant := next.Granted[rack] != "" && next.Granted[rack] != old.Granted[rack]
	isRetry := before == rackByHand+followed.Attempt.Head && old.Declared[rack] == next.Declared[rack]
	delete(old.Labels, rack)
	delete(next.Labels, rack)
	switch {
	case !maps.Equal(old.Labels, next.Labels), old.Admitted != next.Admitted:
		f.violate("a commit has changed more of " + next.Name + " than its rack")
	case isNewGrant && !next.Admitted:
		f.violate(next.Name + " is granted a rack without its admission")
	case isRetry && after != before:
		f.violate("a retry has undone the rack that an operator has given " + next.Name)
	}
}

// unlabelled names a node that lacks the labels of the repository's head, or returns "". It is called with the lock.
func (f *fleet) unlabelled(stored map[string]registry.Node) string {
	for i, n := range f.nodes {
		record, want := stored[n.Name], rackOf(f.head, i)
		switch got := record.Labels[rack]; {
		case !f.hasRacks, got == rackByHand+f.head:
		case got != want:
			return fmt.Sprintf("%s has the rack %q, and not %q", n.Name, got, want)
		case record.Admitted && record.Granted[rack] != want:
			return n.Name + " is admitted, but is not granted its rack"
		}
	}
	return ""
}
