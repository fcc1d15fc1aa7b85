//go:build full

package helper_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFailedMigrationKeepsItsStateAndItsLog(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	n.sh("nodectl credentials reader --role reader")
	n.WriteFile("/shop/scripts/check", "true")
	n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services:
  migrate: {image: 127.0.0.1:5000/app:1, user: "${AS:-0}", command: "sh -c 'echo code ${CODE:-0} ${KEY:-}; exit ${CODE:-0}'"}
  web:
    image: 127.0.0.1:5000/app:1
    command: sleep 9999
    stop_grace_period: 1s
    volumes: ["rows:/rows", "./scripts:/scripts"]
    depends_on: {migrate: {condition: service_completed_successfully}}
volumes: {rows: {}}`)
	const in = "cd shop; appctl "
	require.NotContains(t, n.refuses("cd shop; AS=stranger appctl deploy -y", "cannot start"), "has started")
	n.refuses("cd shop; CODE=2 KEY=first-canary appctl deploy -y", "has started")
	n.says(in+"logs migrate", "migrate-1 (reverted): code 2 [redacted]")
	require.NotContains(t, n.says(in+"deploy -y 2>&1"), "no data from before")
	n.says(in+"status; appctl logs", "migrate n1 completed", "migrate-1 (reverted): code 2 [redacted]", "migrate-1: code 0")

	n.refuses("cd shop; CODE=3 KEY=second-canary appctl deploy -y", "exit code 3")
	n.says(in+"status; appctl logs", "migrate n1 failed", "code 3 [redacted]")
	n.says(in+"exec web sh -c 'echo paid >/rows/order'; appctl stop; appctl status; appctl logs", "migrate n1 failed", "code 3 [redacted]")
	n.await("migrate n1 runs once", in+"status --credentials ../reader")
	require.NotContains(t, n.says(in+"logs web; appctl logs --tail 0"), "code 3")

	t.Log("after a removal, only deleted data is missed")
	n.says(in + "rm -y")
	n.refuses(in+"status", "'appctl rollback -p shop' brings it back")
	require.NotContains(t, n.says(in+"rollback --dry-run 2>&1", "rollback to "), "no data from before")
	require.NotRegexp(t, "restore|scripts has no", n.says(in+"leftovers --delete -y; appctl deploy --dry-run 2>&1", "shop_rows has no data from before"))
	require.NotContains(t, n.says("sed -i s/rows/fresh/g shop/compose.yaml; "+in+"deploy --dry-run 2>&1"), "no data from before")

	for _, override := range []string{"x-corebox: {settle: 1s}", "services: {web: {init: true}}"} {
		n.WriteFile("/shop/production.yaml", override)
		n.refuses(in+"deploy -f production.yaml", "needs the main file before it")
	}
}

func TestStatusAndLogsOfAHandover(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services:
  web:
    image: 127.0.0.1:5000/app:1
    command: sh -c 'until [ -e /quit ]; do sleep 1; done; echo giving up; exit 1'
    stop_grace_period: 1s
    healthcheck: {test: "exit ${CODE:-0}", interval: 1s, start_interval: 1s, start_period: 1h}
    deploy: {update_config: {order: start-first}}`)
	n.says("cd shop; appctl deploy")
	deploy := n.Command("sh", "-c", "cd shop; CODE=1 exec appctl deploy")
	require.NoError(t, n.Start(deploy))
	n.await("has not passed its health check", "appctl status -p shop")
	n.says("appctl status -p shop", "deploying", "note: service web on n1 serves during its handover")
	n.sh("box exec $(box ps -q --filter name=_shop-web-1) sh -c ': >/quit' || true") // its exit may end this command
	require.Error(t, deploy.Wait())
	n.says("appctl logs -p shop", "web-1 (reverted): giving up")
}
