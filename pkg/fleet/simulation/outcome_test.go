//go:build !client

package simulation

import (
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// This file says how a fleet has to end once it is left alone.

// converge waits until each change has arrived everywhere. Unless mustSucceed, a problem may say instead why it has not.
func (f *fleet) converge(mustSucceed bool) {
	const limit = 2*permit.LongWait + 15*time.Minute
	began, unsettled := time.Now(), ""
	for pause := 5 * time.Second; time.Since(began) < limit; pause += pause / 8 {
		synctest.Sleep(pause)
		_ = f.approve()        // it is repeated
		_ = f.approveVersion() // likewise
		if unsettled = f.unsettled(mustSucceed); unsettled == "" {
			f.edit(func() { f.isFounded = true })
			return
		}
	}
	f.violate("the fleet does not converge: " + unsettled)
}

// unsettled returns something that is still to happen, or "".
func (f *fleet) unsettled(mustSucceed bool) string {
	groups, err := records.Load(f.ctx, f.operator.Client, true)
	if err != nil {
		return err.Error()
	}
	release, err := upgrades.Read(f.ctx, f.operator.Client)
	require.NoError(f.t, err)
	followed, err := keys.FollowState.Get(f.ctx, f.operator.Client)
	require.NoError(f.t, err)
	permits, err := keys.Permits.List(f.ctx, f.operator.Client)
	require.NoError(f.t, err)

	f.mu.Lock()
	defer f.mu.Unlock()
	mustSucceed = mustSucceed && !f.hasLostCanary
	if why := f.unfollowed(followed, groups.Groups, mustSucceed); why != "" {
		return why
	}
	if why := f.unlabelled(groups.Nodes); why != "" {
		return why
	}
	for _, n := range f.nodes {
		if n.boot != nil && n.isActive && n.status.State == control.Waiting {
			n.reboot()
		}
	}
	for _, n := range f.nodes {
		isStuck := !mustSucceed && n.boot != nil && len(n.problems) > 0
		switch {
		case n.boot == nil, n.isMidway(), permits[n.Name].IsGranted(), groups.Progress[n.Name].Turn != nil:
			return n.Name + " is changing"
		case n.isWanted && !isStuck:
			return n.Name + " is not rebooted"
		case !isStuck && !n.hasRelease(release, mustSucceed):
			return n.Name + " lacks the release: " + release.Status(upgrades.Release).Summary
		}
	}
	if why := f.unnamed(release); why != "" {
		return why
	}
	for group := range groups.Groups {
		if why := f.unsettledGroup(group, groups, mustSucceed); why != "" {
			return group + ": " + why
		}
	}
	return ""
}

func (n *node) hasRelease(s upgrades.State, mustSucceed bool) bool {
	order, exists := s.Orders.Upgrades[upgrades.Release]
	if !exists || !mustSucceed && len(s.Findings()) > 0 {
		return true
	}
	runsIt := n.status.Running.Version == order.Images[0].Version
	return s.Status(upgrades.Release).IsSettled() && (runsIt != order.GoesBack || isBarred(s, order))
}

func (f *fleet) unsettledGroup(group string, groups *records.Cache, mustSucceed bool) string {
	r, status := groups.Rollouts[group], groups.StateAt(time.Now()).Status(group)
	switch {
	case !r.Target.Is(groups.Groups[group].Latest()):
		return "its last revision has not begun"
	case r.Phase == rollout.Done:
	case mustSucceed:
		return status.Summary()
	case r.Phase == rollout.Paused, r.Wait.IsLong:
		return ""
	case r.Phase != rollout.Reverted:
		return status.Summary()
	}
	lags := func(n *node) bool {
		want := r.Goal().For(records.WithFacts(n.Node).Labels)
		return n.held[group].digest != want.String() && (mustSucceed || !status.HasFailed())
	}
	if i := slices.IndexFunc(f.nodes, lags); i >= 0 {
		return fmt.Sprintf("%s does not run it: %s", f.nodes[i].Name, status.Summary())
	}
	return ""
}
