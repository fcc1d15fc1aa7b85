package asker

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// A node has an Asker, and a coordinator that responds after a second.
type node struct {
	*Asker
	store *kvtest.Store

	mu        sync.Mutex
	status    permit.Request
	problems  map[string]string
	migration string
	refusal   *permit.Refusal
	isSilent  bool
}

func onNode(t *testing.T, test func(*testing.T, *node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{store: kvtest.New(), problems: map[string]string{}}
		conn := n.store.Dial("a")
		defer conn.Close()
		var responses sync.WaitGroup
		defer responses.Wait()
		n.Asker = &Asker{Store: conn.Client, Node: "a", Migration: func(context.Context) string { return n.migration }, Report: n.report}
		n.Publish = func(r permit.Request) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.status = r
			if record := (permit.Record{Request: r, Refusal: n.refusal}); r.ID != "" && !n.isSilent {
				responses.Go(func() {
					time.Sleep(time.Second)
					require.NoError(t, keys.Permits.At("a").Set(t.Context(), conn.Client, record))
				})
			}
		}
		test(t, n)
	})
}

func (n *node) report(topic string, problem error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.problems, topic)
	if problem != nil {
		n.problems[topic] = problem.Error()
	}
}

func (n *node) published() permit.Request {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status
}

func TestEachRequestIsJudgedAfresh(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		require.Nil(t, n.Ask(t.Context(), permit.Update, true))
		require.True(t, n.published().IsRepair)

		n.refusal = &permit.Refusal{Reason: "for the reboot of b", Passes: true}
		require.Equal(t, n.refusal, n.Ask(t.Context(), permit.Update, false))
		require.Zero(t, n.published(), "a node that waits holds up no other")

		n.refusal = nil
		require.Nil(t, n.Ask(t.Context(), permit.Update, false))
		n.Return(permit.Reboot)
		require.NotZero(t, n.published())
		n.Return(permit.Update)
		require.Zero(t, n.published())
	})
}

func TestAMigrationHoldsUpEvenARepair(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		require.Nil(t, n.Ask(t.Context(), permit.Update, true))
		n.migration = "the migration of shop/db"
		require.Equal(t, &permit.Refusal{Reason: "for the migration of shop/db", Passes: true}, n.Ask(t.Context(), permit.Update, true))
		require.Zero(t, n.published())
		require.Nil(t, n.Ask(t.Context(), permit.Kubernetes, false), "that stops no application's container")
	})
}

func TestOnePurposeAtATime(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		require.Nil(t, n.Ask(t.Context(), permit.Kubernetes, false))
		for _, purpose := range []permit.Purpose{permit.Update, permit.Reboot} {
			require.Equal(t, &permit.Refusal{Reason: "for the upgrade of Kubernetes on a", Passes: true}, n.Ask(t.Context(), purpose, false))
			require.Equal(t, permit.Kubernetes, n.published().Purpose)
		}
		n.Return(permit.Kubernetes)

		overtaken := make(chan *permit.Refusal)
		go func() { overtaken <- n.Ask(t.Context(), permit.Update, false) }()
		time.Sleep(time.Second / 2)
		require.Nil(t, n.Ask(t.Context(), permit.Reboot, false))
		require.True(t, (<-overtaken).Passes)
		n.Return(permit.Update)
		require.Equal(t, permit.Reboot, n.published().Purpose)
	})
}

func TestAGrantLapsesUnlessItIsRenewed(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		require.Nil(t, n.Ask(t.Context(), permit.Kubernetes, false))
		granted := n.published()
		time.Sleep(Lapse - time.Second)
		n.Renew(permit.Kubernetes)
		time.Sleep(Lapse - time.Second)
		require.Equal(t, granted, n.published())
		time.Sleep(time.Second)
		require.Zero(t, n.published())
	})
}

func TestSilence(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.isSilent = true
		require.True(t, IsSilence(n.Ask(t.Context(), permit.Update, false)), "no coordinator")
		require.Zero(t, n.published())

		require.NoError(t, keys.Coordinator.Set(t.Context(), n.Store, "b"))
		require.True(t, IsSilence(n.Ask(t.Context(), permit.Update, false)), "a coordinator without a status")
		require.NoError(t, registry.Live.At("b").Set(t.Context(), n.Store, registry.Status{Compose: project.OwnAbility}))
		require.True(t, IsSilence(n.Ask(t.Context(), permit.Update, false)), "a coordinator that could respond")

		require.NoError(t, registry.Live.At("b").Set(t.Context(), n.Store, registry.Status{Compose: project.OwnAbility - 1}))
		require.Nil(t, n.Ask(t.Context(), permit.Update, false), "a coordinator of the previous release")
		n.store.SetQuorum(false)
		require.True(t, IsSilence(n.Ask(t.Context(), permit.Update, false)), "no quorum")
	})
}

func TestALongWaitIsAProblem(t *testing.T) {
	for name, end := range map[string]func(*node){
		"granted": func(n *node) {
			n.refusal = nil
			require.Nil(t, n.Ask(context.Background(), permit.Update, false))
		},
		"returned":  func(n *node) { n.Return(permit.Update) },
		"abandoned": func(*node) { time.Sleep(waitLapse) },
	} {
		onNode(t, func(t *testing.T, n *node) {
			n.refusal = &permit.Refusal{Reason: "for the reboot of b"}
			for began := time.Now(); time.Since(began) <= permit.LongWait; time.Sleep(time.Minute) {
				require.NotNil(t, n.Ask(t.Context(), permit.Update, false))
				require.Empty(t, n.problems)
			}
			require.NotNil(t, n.Ask(t.Context(), permit.Update, false))
			require.Regexp(t, "^the reboot of a waits for the reboot of b; .*sudo updatectl reboot --force", n.problems["permit for update"])
			end(n)
			synctest.Wait()
			require.Empty(t, n.problems, name)
		})
	}
}
