//go:build full

package scenarios_test

import (
	"strings"
	"testing"
)

func TestDeployThatReachesNoNodeFails(t *testing.T) {
	t.Parallel()
	c, nodes := startCluster(t, 1)
	a := nodes[0]
	b := addNode(t, c, "join", a.MustRun("nodectl", "ticket", "--watcher"), "--label", "role=worker")
	a.set("one", "-l role=wroker", "exit status 1", `none matches the selector "role=wroker"`)
	a.set("one", "-l role=worker", "revision 2 is on 1 of 1 nodes")
	b.PowerOff()
	a.await("list", "revision 2 is on 1 of 1 nodes; no node is up")
	if got := a.MustRun("nodectl", "nodes"); !strings.Contains(got, "group web: no live node: all its nodes are down (n2)") {
		t.Errorf("nodectl nodes:\n%s", got)
	}
	a.set("one", "", "exit status 1", "no live node")
	a.set("two", "", "exit status 1", "revision 3 stays stored")
	a.group("status web --wait -o json", "exit status 1", `"problem":"no live node`)
	b.boot()
	b.runs("two", false)
}

func TestGroupFromAfterTheBackupIsListed(t *testing.T) {
	t.Parallel()
	_, nodes := startCluster(t, 1)
	n := nodes[0]
	n.MustRun("kvctl", "snapshot", "save", "store.db")
	n.set("one", "")
	n.MustRun("nodectl", "init", "--from-backup", "store.db", "--set-aside")
	n.await("list", "web - orphaned", "'nodectl group delete web' takes it off")
	if got := n.MustRun("nodectl", "nodes"); !strings.Contains(got, "group web: the store does not have it, but it is on n1") {
		t.Errorf("nodectl nodes:\n%s", got)
	}
	n.group("status web --wait", "exit status 1", "the store does not have it")
	n.group("history web", "exit status 1", "nodectl group delete web")
	n.runs("one", false)
	n.group("delete web --settle 0s", "no node has its config")
	n.runs("", false)
}
