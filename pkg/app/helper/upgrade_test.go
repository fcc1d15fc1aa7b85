//go:build full

package helper_test

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

const ofEveryKind = `
services:
  db: {<<: *app, volumes: [named:/a, /b, ./data:/c], configs: [motd], networks: [back]}
  web: {<<: *app, scale: 2, depends_on: {db: {condition: service_started, restart: true}}, networks: [default, back]}
  sidecar: {<<: *app, network_mode: "service:db", volumes_from: [db]}
  other: {<<: *app, labels: {revision: "${REVISION:-1}"}}
volumes: {named: }
configs: {motd: {content: "5$$"}}
networks: {back: {internal: true, labels: {price: "5$$"}, ipam: {config: [{subnet: 10.99.0.0/24}]}, driver_opts: {com.docker.network.driver.mtu: 1400}}}`

func TestAnUpgradeFromRelease050AndAFallbackRestartNothing(t *testing.T) {
	t.Parallel()
	earlier, fallback := programsOf(t, "0.5.0"), programsOf(t, fallbackRelease)
	n := newLab(t, "role=shop").first
	n.WriteFile("/shop/data/seed", "seed")
	n.deploy("shop", ofEveryKind)
	deployWith := func(programs, revision string) {
		n.StopUnit("noded", syscall.SIGTERM)
		n.Programs = programs
		n.MustRun("box", "group", "compose", "boot")
		n.StartUnit("noded")
		n.await("n1 10.77.0.1 healthy", "nodectl nodes")
		n.WriteFile("/shop/.env", "REVISION="+revision)
		override := "services: {}"
		if programs != "" { // this release adds the label by itself
			override = "services: {db: &closed {labels: {io.corebox.egress: no-metadata}}, web: *closed, other: *closed}"
		}
		n.WriteFile("/shop/compose.override.yaml", override)
		n.MustRun("nodectl", "group", "set", "shop", "-f", "shop")
	}
	const unchanged, rows = "shop-db-1 shop-web-1 shop-web-2 shop-sidecar-1", "box exec shop-sidecar-1 cat /a/rows /b/rows /c/rows"
	deployWith(earlier, "1")
	n.sh("box exec shop-db-1 sh -c 'for d in a b c; do echo $d >/$d/rows; done'")
	for _, next := range []struct{ programs, revision string }{{"", "2"}, {fallback, "3"}} {
		started := n.start(unchanged)
		deployWith(next.programs, next.revision)
		require.Equal(t, started, n.start(unchanged))

		n.sh("box rm -f " + unchanged) // so that only the other release's record knows the data
		n.await("a b c", rows)
		n.await("shop-web-1 shop-web-2", "box ps --format '{{.Names}}' | sort")
	}
}
