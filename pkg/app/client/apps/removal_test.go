package apps

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestAProxyWhoseNodeWasRemovedStaysNowhere(t *testing.T) {
	c := newSite(t)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	require.NoError(t, c.do(yes(plan.Intent{Verb: plan.RemoveNode, Node: "n1"})).err)
	o := c.do(yes(plan.Intent{Verb: plan.Restore, Node: "n2", DryRun: true}))
	require.NoError(t, o.err)
	require.Contains(t, strings.Join(o.output, "\n"), "starts the proxy")
	require.NotContains(t, strings.Join(o.output, "\n"), "the proxy stays on")
}

func TestARemovalAdvisesAppctl(t *testing.T) {
	c, removal := newShop(t), yes(plan.Intent{Verb: plan.RemoveNode, Node: "n1"})
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	removal.isNodectl = true
	output := strings.Join(c.do(removal).output, "\n")
	require.Contains(t, output, "service db runs on no node")
	require.NotContains(t, output, "nodectl group")
}

func TestTheCallersOwnDeadlineIsNoLostQuorum(t *testing.T) {
	c := newShop(t)
	expired, cancel := context.WithDeadline(t.Context(), time.Time{})
	defer cancel()
	_, err := keyspace.Key[[]byte](layout.Nodes+"n1").Get(expired, c.store)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NotContains(t, err.Error(), "quorum")
}
