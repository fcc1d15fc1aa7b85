package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
		"a pin":              func(n *node) { n.facts.Status.Pin = "2" },
		"an earlier release": func(n *node) { n.facts.TakesOrders = false },
		"a bad slot":         func(n *node) { n.facts.Status.Other.Status = "failed" },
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
