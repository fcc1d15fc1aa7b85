//go:build full

package clustertest_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// stored returns what a replica's own programs show of the cluster's secrets, groups, credentials,
// tokens and approved hosts.
func stored(n *node) (all string) {
	for _, command := range []string{"secret list", "group history base", "credentials --list", "ticket --list", "netboot list"} {
		all += n.MustRun(strings.Fields("nodectl "+command+" -o json")...) + "\n"
	}
	return all + n.MustRun("nodectl", "group", "show", "base")
}

// TestWhatRelease030StoredOpensWhole upgrades a replica and a watcher one after the other, and rolls both back.
func TestWhatRelease030StoredOpensWhole(t *testing.T) {
	t.Parallel()
	earlier := earlierPrograms(t, "0.3.0")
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
	boot := func(n *node, programs string) {
		rebootInto(n, programs)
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

	for i, step := range []struct {
		node     *node
		programs string
	}{{b, ""}, {a, ""}, {b, earlier}, {a, earlier}} {
		before := stored(a)
		boot(step.node, step.programs)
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
