package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// This file tests the version in corebox.yaml.

// declare stands for a commit that has its consent.
func (f *fleet) declare(version string) {
	nodes, _ := f.Nodes(f.ctx) // it never fails
	f.edit(func() {
		d := upgrades.Declaration{Version: version}
		f.state.Orders = f.state.Declaring(d, f.state.Ahead(d, nodes), "commit", time.Now())
		f.state.Revision++
	})
}

func (f *fleet) versionFindings() []finding.Finding {
	nodes, _ := f.Nodes(f.ctx) // it never fails
	state, _ := f.Read(f.ctx)  // likewise
	return state.VersionFindings(nodes, time.Now())
}

func TestCommitsTakeTheNodesForthAndBack(t *testing.T) {
	simulate(t, 4, func(t *testing.T, f *fleet) {
		f.declare("1")
		require.NoError(t, f.hand("2"))
		require.Equal(t, "1111", f.after(aWhile))
		for _, version := range []string{"2", "1", "2"} {
			f.declare(version)
			require.Equal(t, version+version+version+version, f.after(aWhile))
			require.Empty(t, f.versionFindings())
		}
		require.Regexp(t, "<nil>$", f.run(RollBack, Options{}))
		f.declare("2")
		require.Equal(t, "1111", f.after(aWhile))
		require.Contains(t, f.versionFindings()[0].Line(), "warning: upgrade version: corebox.yaml has the version 2, which is not on a b c d since a rollback")
	})
}

func TestACommitTakesNoNodeBackToAVersionThatItDoesNotName(t *testing.T) {
	simulate(t, 3, func(t *testing.T, f *fleet) {
		for _, version := range []string{"2", "3"} {
			require.NoError(t, f.hand(version))
			f.after(aWhile)
		}
		f.declare("1")
		require.Equal(t, "333", f.after(aWhile))
		require.Equal(t, finding.Problem, f.versionFindings()[0].Severity)
		require.Regexp(t, "<nil>$", f.run(RollBack, Options{}))
		require.Equal(t, "222", f.versions(), "an operator can")
	})
}

func TestACommitStopsTheRolloutOfAnotherVersion(t *testing.T) {
	simulate(t, 4, func(t *testing.T, f *fleet) {
		f.set("a", func(n *node) { n.facts.Status.Strategy = "off" })
		f.set("b", func(n *node) { n.isBusy = true })
		require.NoError(t, f.hand("2"))
		f.after(time.Minute)
		require.Equal(t, []string{"a", "b"}, f.status().With(upgrades.Staged, upgrades.Upgrading))
		f.declare("3")
		require.Equal(t, "1111", f.after(aWhile))
		require.Nil(t, f.node("a").facts.Status.Update, "it would start 2 at its next reboot")
		require.Nil(t, f.node("b").facts.Status.Update)
		require.Len(t, f.status().With(upgrades.Deferred), 4)

		f.set("b", func(n *node) { n.isBusy = false })
		f.declare("")
		require.Equal(t, "1222", f.after(aWhile))
	})
}

func TestAChannelsVersionWaitsForACommit(t *testing.T) {
	simulate(t, 3, func(t *testing.T, f *fleet) {
		offer := func(version string) { f.set("abc", func(n *node) { f.begin(n, version, false) }) }
		f.set("abc", func(n *node) { n.facts.Publisher = true })
		f.declare("1")
		began := time.Now()
		offer("2")
		require.Equal(t, "111", f.after(aWhile))
		offer("3")
		require.Equal(t, "111", f.after(aWhile))
		require.Contains(t, f.versionFindings()[0].Cause, "3 waits until a commit names it")
		require.WithinDuration(t, began, f.state.Orders.WaitingSince, time.Minute)
		f.declare("3")
		require.Equal(t, "333", f.after(aWhile))
		require.Empty(t, f.versionFindings())
	})
}

func TestTheCommandSaysThatAReleaseWaits(t *testing.T) {
	need.Long(t) // to make keys
	o := with2(t)
	simulate(t, 3, func(t *testing.T, f *fleet) {
		f.declare("1")
		f.fillDisks()
		require.Contains(t, f.run(Run, o), "the cluster has not stored it, because c cannot keep the release")
		f.keepErr = nil
		const waits = "\nthe cluster has stored the release, but 2 waits until a commit names it, because corebox.yaml has the version 1; all nodes get it then$"
		require.Regexp(t, "(?s)^a: runs 1, and starts 2 only once a commit names it.*"+waits, f.run(Run, o))
		o.NoWait, o.Nodes = true, []string{"b"}
		require.Regexp(t, "^b: runs 1.*"+waits, f.run(Run, o))
		require.Equal(t, "111", f.after(aWhile))
		f.declare("2")
		require.Equal(t, "222", f.after(aWhile))
	})
}
