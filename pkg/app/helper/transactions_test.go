//go:build full

package helper_test

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// newMigratingShop deploys an application that runs its mounted scripts as it starts. It returns the command that deploys
// another second script.
func newMigratingShop(t *testing.T) (n *node, upgrade func(script string) string) {
	v := newVault(t)
	n = v.newLab().first
	set := n.deploy("shop", `
services:
  app:
    <<: *app
    command: [sh, -c, 'sh /migrations/1 && sh /migrations/2 && exec httpd -f -p 80 -h /data']
    volumes: [/data, './migrations:/migrations']
  worker: {<<: *app}`)
	n.WriteFile("/shop/migrations/1", ":")
	n.WriteFile("/shop/migrations/2", ":")
	n.says(set + "; " + v.setting())
	n.inside("app", "echo paid >/data/rows; echo in no mount >/notes.db")
	return n, func(script string) string {
		n.WriteFile("/shop/migrations/2", script)
		return set
	}
}

func TestAFailedMigrationGoesBackWithItsDataAndItsFiles(t *testing.T) {
	t.Parallel()
	n, upgrade := newMigratingShop(t)
	broken := upgrade("echo half >/data/rows; echo no such column; cat /data/column")
	n.refuses(broken, "app | no such column", "the old version is back with its data", "appctl leftovers")
	require.Equal(t, "paid\n:", n.inside("app", "cat /data/rows /migrations/2"))
	require.Equal(t, "in no mount", n.inside("app", "cat /notes.db"))
	n.says("cat boxd/volumes/*/_data.*.rejected/rows", "half")

	t.Log("the same files are delivered again")
	n.inside("app", "echo there >/data/column")
	n.says(broken, "its old container had in no mount")
	n.says("cat "+n.Root.Path("/var/lib/corebox/compose/shop/strays")+"/app.*/notes.db", "in no mount")
	require.Equal(t, "half", n.inside("app", "cat /data/rows"))
	n.says("appctl exec -p shop worker cat /version")

	t.Log("a migration that keeps writing outlasts its timeout")
	n.says(upgrade("for i in $(busybox seq 20); do echo $i >/data/rows; sleep 1; done") + "--timeout 10s")
	require.Equal(t, "20", n.inside("app", "cat /data/rows"))
}

func TestAFallbackTakesAnOpenUpgradeBack(t *testing.T) {
	t.Parallel()
	released := programsOf(t, fallbackRelease)
	n, upgrade := newMigratingShop(t)
	n.says(upgrade("echo half >/data/rows; sleep 9999") + "--no-wait")
	n.await("half", "box exec shop-app-1 cat /data/rows")
	n.StopUnit("noded", syscall.SIGTERM)
	n.KillHelpers()
	n.Programs = released
	n.MustRun("nodectl", "group-trial", "shop") // as its boot would
	n.StartUnit("noded")
	n.bootInto(released)
	require.Equal(t, "paid", n.inside("app", "cat /data/rows"))
	n.inside("app", "echo acknowledged >/data/rows")
	n.bootInto("")
	n.await("acknowledged", "appctl exec -p shop app cat /data/rows")
	require.Equal(t, "shop-app-1\nshop-worker-1", n.sh("(box ps -a --format '{{.Names}}'; box ps -aq --filter retired=true) | sort"))
}
