//go:build full

package clustertest_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	"github.com/corebox-os/corebox/scripts/checks"
)

// stored returns what a replica's own programs show of the cluster's secrets, groups, credentials,
// tokens and approved hosts.
func stored(n *node) (all string) {
	for _, command := range []string{"secret list", "group history base", "credentials --list", "ticket --list", "netboot list"} {
		all += n.MustRun(strings.Fields("nodectl "+command+" -o json")...) + "\n"
	}
	return all + n.MustRun("nodectl", "group", "show", "base")
}

func TestWhatRelease030StoredOpensWhole(t *testing.T)  { checkStored(t, "0.3.0") }
func TestWhatRelease080StoredOpensWhole(t *testing.T)  { checkStored(t, "0.8.0") }
func TestWhatRelease090StoredOpensWhole(t *testing.T)  { checkStored(t, "0.9.0") }
func TestWhatRelease0100StoredOpensWhole(t *testing.T) { checkStored(t, "0.10.0") }

// checkStored upgrades a replica and a watcher. From previousRelease it does so one after the other, and rolls both back.
func checkStored(t *testing.T, release string) {
	t.Parallel()
	earlier := earlierPrograms(t, release)
	c := clustertest.New(t)
	a, b := addWith(c, earlier), addWith(c, earlier)
	systemctl, err := exec.LookPath("systemctl")
	require.NoError(t, err)
	for _, n := range c.Nodes {
		n.WriteFile("/usr/bin/systemd-run", "#!/bin/sh\n")
		require.NoError(t, os.Chmod(n.Root.Path("/usr/bin/systemd-run"), 0o755))
		require.NoError(t, os.Symlink(systemctl, n.Root.Path("/usr/bin/systemctl")))
	}
	setBase := func(text string) {
		a.WriteFile("/base.bu", "variant: fcos\nversion: 1.5.0\nstorage: {files: [{path: /etc/hello, contents: {inline: "+text+"}}]}\n")
		a.MustRun("nodectl", "group", "set", "base", "-f", "base.bu", "--settle", "0s")
		awaitFile(t, b, "/etc/hello", text)
	}
	setValue := func(value string, options ...string) {
		a.MustRun(append([]string{"sh", "-c", `printf %s "$0" >value; ` + a.Command("nodectl").Path + ` secret set db -f value "$@"`, value}, options...)...)
		awaitSecret(t, b, "db", value)
	}
	boot := func(nodes []*node, programs string) {
		for _, n := range nodes {
			rebootInto(n, programs)
		}
		await(t, a, "n1 10.77.0.1 healthy voter", "nodectl", "nodes")
		await(t, a, "n2 10.77.0.2 healthy,drained watcher", "nodectl", "nodes")
		await(t, a, "db role=db 1/1", "nodectl", "secret", "list")
	}
	a.MustRun("nodectl", "init", "--replicas", "1")
	b.MustRun("nodectl", "join", a.MustRun("nodectl", "ticket", "--label", "role=db", "--uses", "2"))
	setValue("first-value", "--selector", "role=db", "--owner", "7:8", "--mode", "0440", "--restart", "db.service", "--restart-container", "db")
	setBase("first")
	a.MustRun("nodectl", "drain", "n2")
	a.MustRun("nodectl", "netboot", "approve", "52:54:00:00:00:01", "--name", "web1", "--label", "role=web", "--config", "base.bu", "--disk", "size>=10G", "--erase")
	alice := credentials(a, "alice", "operator")

	type change struct {
		nodes    []*node
		programs string
	}
	steps := []change{{[]*node{a, b}, ""}}
	if release == previousRelease {
		steps = []change{{[]*node{b}, ""}, {[]*node{a}, ""}, {[]*node{b}, earlier}, {[]*node{a}, earlier}}
	}
	for i, step := range steps {
		before := stored(a)
		boot(step.nodes, step.programs)
		if after := stored(a); after != before {
			t.Fatalf("step %d: the cluster had\n%s\nand has\n%s", i, before, after)
		}
		if got := b.MustRun("stat", "-c", "%u:%g %a", "run/corebox/secrets/db"); got != "7:8 440" {
			t.Errorf("step %d: the secret's file has %s", i, got)
		}
		a.MustRun("nodectl", "secret", "list", "--credentials", alice)
		setValue("value-" + strings.Repeat("x", i))
		setBase("text-" + strings.Repeat("x", i))
	}
}

// TestAClusterOfEachReleaseOpens starts all nodes with this version at once, on what a release has stored.
func TestAClusterOfEachReleaseOpens(t *testing.T) {
	for _, release := range checks.Releases()[1:] { // the first had no clusters
		t.Run(release, func(t *testing.T) {
			earlier := earlierPrograms(t, release)
			c := clustertest.New(t)
			first := addWith(c, earlier)
			first.MustRun("nodectl", "init", "--replicas", "3", "--label", "role=first")
			token := first.MustRun("nodectl", "ticket", "--uses", "4")
			for range 3 {
				addWith(c, earlier).MustRun("nodectl", "join", token)
			}
			operator := credentials(first, "alice", "operator")
			checkMixed(t, c, release, "before")

			for _, n := range c.Nodes {
				n.Programs = ""
			}
			powerCycleAll(c.Nodes...)
			checkMixed(t, c, release, "after")
			await(t, first, "kept", "kvctl", "get", "/before/n4")
			await(t, first, "role=first", "nodectl", "nodes", "--credentials", operator)
			addWith(c, "").MustRun("nodectl", "join", token)
		})
	}
}
