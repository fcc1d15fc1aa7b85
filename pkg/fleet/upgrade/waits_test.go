package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// This file tests that nothing waits without need, or without saying what for.

func TestAPauseDoesNotWaitForAReplicaThatIsOff(t *testing.T) {
	simulate(t, 3, func(t *testing.T, f *fleet) {
		f.set("a", func(n *node) { n.isOff, n.dropsPackets = true, true })
		began := time.Now()
		require.Regexp(t, "paused;.*\n<nil>$", f.run(Pause, Options{}))
		require.Less(t, time.Since(began), time.Second)
	})
}

func TestANodeThatDrainsIsNotShownAsValidating(t *testing.T) {
	simulate(t, 3, func(t *testing.T, f *fleet) {
		f.set("a", func(n *node) { n.drainTime = 40 * time.Second })
		require.NoError(t, f.hand("2"))
		f.after(downloadTime + 1500*time.Millisecond)
		require.Equal(t, "validating", f.status().Nodes[0].Text)
		f.after(5 * time.Second)
		require.Equal(t, "preparing to reboot", f.status().Nodes[0].Text)
	})
}

func TestARollbackEndsATrial(t *testing.T) {
	hangs := func(t *testing.T, f *fleet, options ...string) {
		f.set("abc", pinned)
		f.set("e", func(n *node) { n.hangsWith = "2" })
		require.NoError(t, f.hand("2", options...))
	}
	scenarios{
		"of a canary beside a healthy one": func(t *testing.T, f *fleet) {
			hangs(t, f, "canary=2", "batch=2")
			require.Equal(t, "11122", f.after(time.Minute))
			began := time.Now()
			require.Regexp(t, "(?s)e: going back to 1.*none of 5 nodes runs it\n<nil>$", f.run(RollBack, Options{}))
			require.Equal(t, "11111", f.versions())
			require.Less(t, time.Since(began), 2*updateTime)
		},
		"that begins after the command": func(t *testing.T, f *fleet) {
			hangs(t, f)
			f.after(updateTime + bootTime/2)
			began := time.Now()
			require.Regexp(t, "none of 5 nodes runs it\n<nil>$", f.run(RollBack, Options{}))
			require.Equal(t, "11111", f.versions())
			require.Less(t, time.Since(began), 3*updateTime)
		},
		"on the only node that has the release": func(t *testing.T, f *fleet) {
			f.set("d", pinned)
			hangs(t, f)
			f.after(time.Minute)
			require.Regexp(t, "<nil>$", f.run(RollBack, Options{}))
			require.False(t, f.status().Finished.IsZero(), "which the message needs")
		},
	}.run(t, 5)
}

func TestARollbackSaysThatItWaitsForATrial(t *testing.T) {
	for name, obstacle := range map[string]func(*node){
		"a pin":      func(n *node) { n.facts.Status.Pin = "2" },
		"a bad slot": func(n *node) { n.facts.Status.Other.Status = "failed" },
	} {
		simulate(t, 5, func(t *testing.T, f *fleet) {
			f.set("abc", pinned)
			f.set("e", func(n *node) { n.hangsWith = "2" })
			require.NoError(t, f.hand("2", "batch=2"))
			f.after(time.Minute)
			f.set("e", obstacle)
			require.Regexp(t, "<nil>$", f.run(RollBack, Options{NoWait: true}))
			require.Equal(t, "11112", f.after(time.Minute), name)
			require.Contains(t, f.status().Nodes[4].Text, "keeps the reboot lock until its health gate", name)
		})
	}
}

func TestANodeThatSaysNotNowHoldsUpNoOther(t *testing.T) {
	for _, cause := range []string{"hook", "window", "permit"} {
		scenarios{
			cause: func(t *testing.T, f *fleet) {
				f.set("b", func(n *node) { n.putsOff = cause })
				require.NoError(t, f.hand("2", "now"))
				require.Equal(t, "21222", f.after(5*time.Minute))
				require.Equal(t, []string{"b"}, f.status().With(upgrades.Staged))
				require.Empty(t, f.state.Permits().Versions)
				require.Empty(t, f.state.Findings())

				f.after(2 * time.Hour)
				require.Equal(t, rollout.Rolling, f.status().Phase, "it has not failed")
				require.Len(t, f.node("b").received, 1)
				require.Equal(t, finding.Problem, f.state.Findings()[0].Severity)
				require.Regexp(t, "^b has not rebooted for over 30m: it reboots when .*'nodectl upgrade --node b --force'", f.state.Findings()[0].Error())

				f.set("b", func(n *node) { n.putsOff = "" })
				require.Equal(t, "22222", f.after(5*time.Minute))
				require.Empty(t, f.state.Findings())
			},
			cause + " on a canary": func(t *testing.T, f *fleet) {
				f.set("a", func(n *node) { n.putsOff = cause })
				require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
				require.Equal(t, "12111", f.after(3*time.Minute))
				f.set("a", func(n *node) { n.putsOff = "" })
				require.Equal(t, "12111", f.after(50*time.Minute), "the release must not spread during the soak")
				require.Equal(t, "22222", f.after(time.Hour))
			},
			cause + " in a rollback": func(t *testing.T, f *fleet) {
				require.NoError(t, f.hand("2"))
				f.after(aWhile)
				f.set("d", func(n *node) { n.putsOff = cause })
				f.run(RollBack, Options{NoWait: true})
				require.Equal(t, "11121", f.after(2*time.Hour))
				require.Contains(t, f.state.Findings()[0].Error(), "'nodectl upgrade --rollback --node d --force'")
				f.set("d", func(n *node) { n.putsOff = "" })
				require.Equal(t, "11111", f.after(5*time.Minute))
			},
		}.run(t, 5)
	}
}

func TestAForcedUpgradeDoesNotLieInWait(t *testing.T) {
	force := func(f *fleet) error {
		terms := upgrades.Terms{Nodes: []string{"a"}, Force: true, Timeout: time.Hour}
		_, err := f.Order(f.ctx, registry.Node{}, upgrades.Request{Verb: upgrades.HandOver, Images: f.state.Orders.Upgrades[upgrades.Release].Images, Terms: terms})
		return err
	}
	simulate(t, 3, func(t *testing.T, f *fleet) {
		f.set("c", off)
		require.NoError(t, f.hand("2"))
		f.run(Pause, Options{})
		require.ErrorContains(t, force(f), "nothing was changed")
		_, err := f.Order(f.ctx, registry.Node{}, upgrades.Request{Verb: upgrades.Resume})
		require.NoError(t, err)
		require.Equal(t, "111", f.after(aWhile))

		f.set("a", off)
		require.NoError(t, force(f))
		f.after(time.Hour)
		f.set("a", on)
		require.Equal(t, "111", f.after(aWhile))
		require.NoError(t, force(f))
		require.Equal(t, "211", f.after(aWhile))
	})
}

func TestOnlyAnOperatorForcesOneNode(t *testing.T) {
	simulate(t, 3, func(t *testing.T, f *fleet) {
		f.set("c", off)
		f.set("a", func(n *node) { n.putsOff = "permit" })
		require.NoError(t, f.hand("2"))
		require.Equal(t, "111", f.after(time.Hour))
		require.Contains(t, f.state.Findings()[0].Error(), "it waits, because its reboot would take down the quorum of the store; 'nodectl upgrade --node a --force'")

		r := upgrades.Request{Verb: upgrades.HandOver, Images: f.state.Orders.Upgrades[upgrades.Release].Images, Terms: upgrades.Terms{Force: true, Timeout: time.Hour}}
		_, err := f.Order(f.ctx, registry.Node{}, r)
		require.ErrorContains(t, err, "one --node")
		r.Terms.Nodes, f.user.IsOperator = []string{"a"}, false
		_, err = f.Order(f.ctx, registry.Node{}, r)
		require.ErrorContains(t, err, "needs the role operator")
		f.user.IsOperator = true
		_, err = f.Order(f.ctx, registry.Node{}, r)
		require.NoError(t, err)
		require.Equal(t, "211", f.after(5*time.Minute))
	})
}

func TestANodeInATurnOfAGroupGoesLater(t *testing.T) {
	simulate(t, 5, func(t *testing.T, f *fleet) {
		turn := &rollout.Turn{Project: "shop", Moves: map[string]rollout.Move{"shop": {}}}
		f.edit(func() { f.progress = map[string]rollout.Progress{"b": {Turn: turn}} })
		require.NoError(t, f.hand("2"))
		require.Equal(t, "21222", f.after(aWhile))
		require.Equal(t, upgrades.Member{Node: "b", Standing: upgrades.Waiting, Version: "1", Text: "waits for the rollout of shop on b"}, f.status().Nodes[1])
		f.edit(func() { f.progress = nil })
		require.Equal(t, "22222", f.after(aWhile))
	})
}
