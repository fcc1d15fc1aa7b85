//go:build full

package helper_test

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// withSettings has settings that are stored beside a definition. Only "other" changes with the revision.
const withSettings = `
services:
  plain: {<<: *app, environment: {PRICE: "5$$ <&>"}, configs: [motd], healthcheck: {test: [CMD, cat, /version], interval: 1s}}
  updated: {<<: *app, x-corebox: {auto-update: "0 4 1 1 *"}}
  private: {<<: *app, command: httpd -f -p 8081, x-corebox: {private-ports: [8081]}}
  hooked: {<<: *app, post_start: [{command: cat /version}], depends_on: [plain]}
  other: {<<: *app, labels: {revision: "${REVISION}"}}
configs: {motd: {content: hello}}`

// The first node is the client and the coordinator. The second changes its release first, so each release deploys to the other.
func TestAClusterUpgradesAndFallsBackWithoutARestart(t *testing.T) {
	t.Parallel()
	released := programsOf(t, fallbackRelease)
	l := newLab(t, "role=shop")
	nodes := []*node{l.first, l.join("--watcher")}
	// The containers outlive the daemons, so any restart is the work of a planner.
	run := func(n *node, programs string) {
		n.StopUnit("noded", syscall.SIGTERM)
		n.stopEngine()
		n.Programs = programs
		n.startEngine()
		n.MustRun("box", "group", "compose", "boot")
		n.StartUnit("noded")
		n.await(n.Name+" "+n.Address.String()+" healthy", "nodectl nodes")
	}
	revision := 0
	deployFrom := func(client *node) {
		revision++
		for name, options := range map[string]struct{ text, selector string }{"shop": {ofEveryKind, "--selector role=shop"}, "fleet": {withSettings, ""}} {
			client.WriteFile("/"+name+"/.env", fmt.Sprint("REVISION=", revision))
			client.WriteFile("/"+name+"/data/seed", "seed")
			client.says(client.deploy(name, options.text) + options.selector)
		}
	}
	const everywhere = "fleet-plain-1 fleet-updated-1 fleet-private-1 fleet-hooked-1"
	starts := func() []string {
		return []string{nodes[0].start("shop-db-1 shop-web-1 shop-web-2 shop-sidecar-1 " + everywhere), nodes[1].start(everywhere)}
	}

	for _, n := range nodes {
		run(n, released)
	}
	deployFrom(nodes[0])
	started := starts()
	for _, next := range []struct {
		node     *node
		programs string
	}{{nodes[1], ""}, {nodes[0], ""}, {nodes[1], released}, {nodes[0], released}} {
		run(next.node, next.programs)
		require.Equal(t, started, starts())
		deployFrom(nodes[0])
		require.Equal(t, started, starts())
		for _, n := range nodes {
			require.Equal(t, fmt.Sprint(revision), n.sh("box inspect -f '{{.Config.Labels.revision}}' fleet-other-1"))
		}
	}
}
