//go:build full

package scenarios_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestOperatorsMistakes(t *testing.T) {
	t.Parallel()
	_, nodes := startCluster(t, 2)
	a, b := nodes[0], nodes[1]
	a.MustRun("nodectl", "label", "n1", "zone=a")
	a.set("one", "-l zone=a -l role=web", "revision 1 is on 1 of 1 nodes")
	a.group("set web -f web.bu -f other.bu", "exit status 2", "only once")
	a.group("set web -l role=wbe", "exit status 1", "matches no node", "nodectl group delete web")

	a.group("diff web -l zone!=a", "nodes that join: n2", "+Image=one", "nodes that leave: n1", "-Image=one")
	a.set("broken", "-l role --parallel 2 --timeout 9m", "exit status 1")
	a.group("set web --settle 1ms", "keeping the config of revision 1", "revision 3 is on 1 of 1 nodes")
	a.group("status web", "selector role=web,zone=a; 1 at a time; timeout 5m0s")

	seen := make(chan struct{})
	proceed := sync.OnceFunc(func() { close(seen) })
	defer proceed()
	a.mu.Lock()
	a.at, a.fault = a.calls+1, func() { <-seen }
	a.mu.Unlock()
	a.group("set web -l zone!=a --no-wait")
	a.await("status web", "removing")
	proceed()
	a.runs("", false)
	b.runs("one", false)

	b.WriteFile("/etc/corebox/templates.d/t.tmpl", "rendered")
	b.WriteFile("/etc/corebox/templates.d/t.conf", "DESTINATION="+container)
	clustertest.Eventually(t, func() error {
		if got, err := b.Run("nodectl", "nodes"); !strings.Contains(got, "conflict: group web sets the DESTINATION") {
			return fmt.Errorf("no conflict in %q, %v", got, err)
		}
		return nil
	})
	b.runs("one", false)

	// Two nodes have one voter, or two; either way the second has no quorum by itself.
	b.Partition()
	list := b.Command("nodectl", "group", "list")
	var stdout, stderr strings.Builder
	list.Stdout, list.Stderr = &stdout, &stderr
	require.NoError(t, b.Start(list))
	if err := list.Wait(); err != nil || !strings.Contains(stdout.String(), "web") || !strings.Contains(stderr.String(), "may be stale") {
		t.Errorf("without a quorum: %v\n%s%s", err, &stdout, &stderr)
	}
}
