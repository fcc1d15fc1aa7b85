package apps

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file has examples of `nodectl install --restore` for a cluster of several nodes, and of what its files do afterwards.

// fleetFiles has a config for each node of lostFleet.
func fleetFiles(text string) directory {
	return directory{
		"db.bu":  butane("selector: role=db", "/etc/db", text),
		"nas.bu": butane("selector: corebox.io/name=n3", "/etc/nas", text),
		"web.bu": butane("selector: role=web", "/etc/web", text),
	}
}

// lostFleet has the shop on n1, which has the role db. n2 has the role web.
func lostFleet(t *testing.T) *cluster {
	lost := lostShop(t)
	lost.grant("n1", "db")
	lost.grant("n2", "web")
	lost.mustApply(fleetFiles("one"), ApplyRequest{}, "db 1 rolled out, nas 1 rolled out, web 1 rolled out")
	return lost
}

func (c *cluster) grant(node, role string) {
	_, err := registry.Change(c.t.Context(), c.store, node, func(n *registry.Node) error { return n.Grant(registry.Labels{"role": role}, nil) })
	require.NoError(c.t, err)
}

// soleHeir returns an heir whose only member is a new machine with some name.
func (c *cluster) soleHeir(t *testing.T, node string) *cluster {
	heir := c.heir(t)
	for _, name := range nodeNames {
		heir.powerOff(name)
		heir.delete(layout.Nodes + name)
		heir.delete(layout.Progress + name)
	}
	heir.join(node)
	return heir
}

func (c *cluster) join(name string) {
	address := netip.AddrFrom4([4]byte{127, 0, 0, byte(1 + slices.Index(nodeNames, name))})
	c.put(layout.Nodes+name, encode(registry.Node{Name: name, ID: "key of " + name, MachineID: "new " + name, Replica: true, Address: address}))
	c.boot(name)
}

func (c *cluster) member(name string) registry.Node {
	n, _, err := registry.Get(c.t.Context(), c.store, name)
	require.NoError(c.t, err)
	return n
}

func (c *cluster) groupsOn(node string) (names []string) {
	c.settle()
	for _, name := range []string{"db", "nas", "shop", "web"} {
		for _, m := range c.statusOf(name).Members {
			if m.Node == node && m.Selected {
				names = append(names, name)
			}
		}
	}
	return names
}

func (c *cluster) recoverAs(from *SavedCluster, node string) string {
	report, err := restoreTo(c.t.Context(), c.newClient(), from, RecoveryOptions{Node: node, As: node})
	require.NoError(c.t, err, report)
	c.settle()
	return report
}

func TestTheFilesOfALostFleetApplyOnOneNode(t *testing.T) {
	lost := lostFleet(t)
	from, c := lost.save(), lost.soleHeir(t, "n2")
	require.NoError(t, c.recover(from))
	require.Equal(t, registry.Labels{"role": "web"}, c.member("n2").Labels, "a corebox.yaml would give it these")
	require.Equal(t, []string{"db", "nas", "shop", "web"}, c.groupsOn("n2"))
	a := c.mustApply(fleetFiles("one"), ApplyRequest{}, "db 1 unchanged, nas 1 unchanged, web 1 unchanged")
	require.Contains(t, a.output, `n2 stands in for "role=db"`)
	c.mustApply(fleetFiles("two"), ApplyRequest{}, "db 2 rolled out, nas 2 rolled out, web 2 rolled out")

	mistyped := fleetFiles("two")
	mistyped["db.bu"] = butane("selector: role=bd", "/etc/db", "two")
	require.ErrorContains(t, c.apply(mistyped, ApplyRequest{}).err, `the selector "role=bd" matches no node`)

	from, c = c.save(), c.soleHeir(t, "n1") // the second loss
	delete(from.Cluster.Groups, "shop")
	_, err := restoreTo(t.Context(), c.newClient(), from, RecoveryOptions{Node: "n1"})
	require.NoError(t, err)
	c.mustApply(fleetFiles("two"), ApplyRequest{}, "db 1 unchanged, nas 1 unchanged, web 1 unchanged")

	c.join("n3")
	c.grant("n3", "db")
	c.mustApply(fleetFiles("two"), ApplyRequest{Yes: true}, "db 2 rolled out, nas 2 rolled out, web 1 unchanged")
	require.Equal(t, []string{"db", "nas"}, c.groupsOn("n3"))
	require.Equal(t, []string{"web"}, c.groupsOn("n1"))
}

// deployAsWritten deploys the shop with a migration, from files that put db on n1 and the rest on all nodes.
func (c *cluster) deployAsWritten() {
	c.dataNode = "n1"
	cmd := deploy(func(f *file) { f.Migration = "1" })
	cmd.isNodectl = true
	c.succeed(cmd)
}

func lostSpreadShop(t *testing.T) *cluster {
	t.Parallel()
	lost := newCluster(t)
	lost.found()
	lost.setSecret("first")
	lost.deployAsWritten()
	lost.locked(lost.write)
	lost.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	return lost
}

func TestTheConstraintsOfALostFleetHoldOnOneNode(t *testing.T) {
	lost := lostSpreadShop(t)
	from, c := lost.save(), lost.soleHeir(t, "n2")
	require.NoError(t, c.recover(from))
	c.changesNothing(c.deployAsWritten)
	require.Equal(t, []int{1}, c.view().Rows)
}

func TestTheOtherNodesComeBackOneByOne(t *testing.T) {
	lost := lostFleet(t)
	from, c := lost.save(), lost.soleHeir(t, "n2")
	report := c.recoverAs(from, "n2")
	require.Equal(t, "db waits for n1\nnas waits for n3\nweb is back\nshop waits for n1", report)
	require.Equal(t, []string{"web"}, c.groupsOn("n2"))
	require.Equal(t, registry.Labels{"role": "db"}, c.member("n1").Granted)
	require.NotEqual(t, lost.member("n3").Address, c.member("n3").Address, "a rehearsal would reach the real node")
	require.Contains(t, c.problems(), "nodectl replace --lost n1")
	c.mustApply(fleetFiles("one"), ApplyRequest{NoWait: true}, "db 1 unchanged, nas 1 unchanged, web 1 unchanged")
	require.Equal(t, report, c.recoverAs(from, "n2"))
	require.ErrorContains(t, c.recover(from), "with --as n2")
	require.Contains(t, c.save().Cluster.Groups, "shop", "the next loss would lose it")

	c.delete(layout.Nodes + "n1")
	c.join("n1")
	c.settle()
	require.Zero(t, c.view().Running["db"], "a node with the lost name lacks the data")
	c.fail(deploy(func(f *file) { f.Web = "2" }), "a former node that was also named n1")

	require.Contains(t, c.replaceLost("n1", "n1"), "db is to be restored on n1, from a backup on record")
	require.Equal(t, []int{1}, c.view().Rows)
	require.Equal(t, map[string]int{"db": 1, "web": 1}, c.view().Running)
	require.Equal(t, []string{"db", "shop"}, c.groupsOn("n1"))
	require.Contains(t, c.recoverAs(from, "n2"), "shop is back")
}

// replaceLost returns the plan. The lost node has been removed.
func (c *cluster) replaceLost(old, successor string) string {
	client := c.newClient()
	loss, err := client.FindLost(c.t.Context(), old, true)
	require.NoError(c.t, err)
	p := client.PlanLost(c.t.Context(), Replacement{Old: old, New: successor}, loss, succession.Survey{Lost: loss.Node, Successor: c.member(successor)})
	lines := strings.Join(p.Plan.Lines(), "\n")
	err = p.Run(c.t.Context(), &desk{client: client})
	require.NoError(c.t, err, p.Report.Lines(client.Words))
	c.settle()
	return lines
}

func TestAnApplicationOnSeveralNodesComesBackInParts(t *testing.T) {
	lost := lostSpreadShop(t)
	from := lost.save()

	c := lost.soleHeir(t, "n2")
	require.Equal(t, "shop waits for n1", c.recoverAs(from, "n2"))
	require.Zero(t, c.view().Running["db"])
	c.delete(layout.Nodes + "n1")
	c.join("n3")
	c.replaceLost("n1", "n3")
	require.Equal(t, []int{1}, c.view().Rows)
	c.deployAsWritten()
	require.Equal(t, "n3", c.view().Owner, "its files still name n1")

	c = lost.soleHeir(t, "n1")
	require.Equal(t, "shop is back", c.recoverAs(from, "n1"))
	require.Equal(t, []int{1}, c.view().Rows)
}

func TestOnlyTheDataOfOneNodeIsRestoredOnIt(t *testing.T) {
	t.Parallel()
	lost := newCluster(t)
	lost.found()
	lost.setSecret("first")
	lost.dataNode = "n1"
	cmd := deploy(func(f *file) { f.HasUploads, f.UploadsOn = true, "n2" })
	cmd.isNodectl = true
	lost.succeed(cmd)
	lost.locked(lost.write)
	lost.succeed(yes(plan.Intent{Verb: plan.BackUp, Services: []string{"db"}}))
	from, c := lost.save(), lost.soleHeir(t, "n1")

	c.locked(func() { c.loadsFail = true })
	_, err := restoreTo(t.Context(), c.newClient(), from, RecoveryOptions{Node: "n1", As: "n1"})
	require.ErrorContains(t, err, "not back: shop")
	c.settle()
	require.Empty(t, c.view().Running)
	c.reset()
	require.Equal(t, "shop waits for n2", c.recoverAs(from, "n1"))
	require.Equal(t, []int{1}, c.view().Rows)
	require.Equal(t, map[string]int{"db": 1}, c.view().Running)
}
