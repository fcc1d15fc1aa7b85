//go:build full

package clustertest_test

import (
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestInitAndJoinAreKilledAtEachStepAndRepeated(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t)
	a, b := add(c), add(c)
	put(t, a, "/before", "kept")
	for _, n := range c.Nodes {
		command := []string{"nodectl", "init"}
		if n == b {
			command = []string{"nodectl", "join", a.MustRun("nodectl", "ticket")}
		}
		kills := 0
		for !survives(t, n, "new", command[len(command)-1]) {
			kills++
		}
		if kills < 15 {
			t.Errorf("only %d steps:\n%s", kills, readFile(t, n, "steps"))
		}
		n.MustRun(command...)
	}
	await(t, b, "kept", "kvctl", "get", "/before")
	await(t, b, "1/1", "nodectl", "ticket", "--list")
	if members := a.MustRun("kvctl", "member", "list"); strings.Count(members, "\n") != 1 {
		t.Errorf("members:\n%s", members)
	}
}
