//go:build full

package helper_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// logs returns what `appctl logs` prints for the application shop, without the times.
func (n *node) logs(options string) []string {
	output := n.sh("appctl logs -p shop " + options)
	return strings.Split(regexp.MustCompile(`(?m)^\S+Z `).ReplaceAllString(output, ""), "\n")
}

func (n *node) storedLogs() string {
	return strings.Join(strings.Fields(n.sh("ls ."+project.DataDir+"/shop | sed -n 's/^logs.//p'")), " ")
}

func TestLogsOutliveADeploy(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services:
  db:
    image: 127.0.0.1:5000/app:1
    command: sh -c '[ -e /rows/x ] || echo password sesame; touch /rows/x; echo db ${V} ${KEY:-none}; seq ${LINES:-0}; exec sleep 9999'
    volumes: ["rows:/rows"]
  web:
    image: 127.0.0.1:5000/app:1
    command: sh -c 'trap "echo bye ${V}; exit" TERM; echo web ${V} >&2; [ ${V} != 3 ] || exit 1; touch /up; sleep 9999 & wait'
    stop_signal: SIGTERM
    healthcheck: {test: "test -e /up", interval: 1s, start_interval: 100ms, start_period: 1h}
    deploy: {update_config: {order: start-first}}
    logging: {driver: "${DRIVER:-json-file}"}
  tty: {image: 127.0.0.1:5000/app:1, command: "sh -c 'echo tty ${V}; exec sleep 9999'", tty: true}
volumes: {rows: {}}`)
	deploy := func(variables string) string { return "cd shop; " + variables + " appctl deploy -y" }
	n.says(deploy("V=1 KEY=first-canary"))
	n.await("db 1", "appctl logs -p shop")
	follower := n.Command("sh", "-c", "exec appctl logs -p shop -f db >followed")
	require.NoError(t, n.Start(follower))
	n.await("db 1", "cat followed")

	t.Log("a replace and a handover")
	n.says(deploy("V=2"))
	n.await("db 2", "cat followed")
	require.NoError(t, follower.Process.Kill())
	require.Error(t, follower.Wait())
	require.Equal(t, "3", n.sh("wc -l <followed"))
	ofDB := []string{"n1 db-1 (removed): password sesame", "n1 db-1 (removed): db 1 [redacted]", "n1 db-1: db 2 none"}
	require.Equal(t, ofDB, n.logs("--tail all db"))
	require.Equal(t, ofDB[1:], n.logs("db --lines 2"))
	require.Equal(t, []string{"n1 web-1 (removed): web 1", "n1 web-1: web 2", "n1 web-1 (removed): bye 1"}, n.logs("web"))
	n.says("appctl logs -p shop tty -o json", `"source":"tty-1 (removed)","message":"tty 1"}`)
	require.Equal(t, "db 2 none", n.sh("box logs shop-db-1"))
	require.Empty(t, n.sh("grep -rl canary ."+project.DataDir+"/shop/logs.* || true"))
	n.sh("nodectl credentials ci --group shop")
	n.refuses("appctl logs -p shop db --credentials ci", "permission denied")

	t.Log("stop, start, a boot, and scaling down")
	n.says("cd shop; appctl stop db; appctl start db; box stop shop-db-1; box group compose boot; appctl scale web=2; appctl scale web=1")
	require.Equal(t, append(ofDB, ofDB[2], ofDB[2]), n.logs("db"))
	require.Contains(t, n.logs("web"), "n1 web-2 (removed): bye 2")

	t.Log("a revert")
	n.refuses(deploy("V=3"), "exited with code 1")
	require.Contains(t, n.logs("web --lines 1"), "n1 web-1 (reverted): web 3")

	t.Log("long logs do not hide the first one")
	for _, version := range []string{"4", "5"} {
		n.says(deploy("LINES=20000 V=" + version))
		n.await("db-1: 20000", "appctl logs -p shop db")
	}
	require.Len(t, n.logs("db"), 100)
	all := n.logs("db --since 1h 2>&1")
	require.Subset(t, all, []string{ofDB[0], "n1 db-1 (removed): db 4 none", "n1 db-1 (removed): [corebox has left out lines here]", "n1 db-1 (removed): 20000"})
	require.Subset(t, all, []string{"n1 db-1: db 5 none", "n1 db-1: 20000"})
	require.Equal(t, all, n.logs("db --tail all 2>&1"))
	require.Len(t, slices.DeleteFunc(n.logs("--tail 15000"), func(line string) bool { return !strings.HasPrefix(line, "n1 db-1: ") }), 15000)

	t.Log("the driver none, and a service that is removed")
	n.says("sed -i /tty:/d shop/compose.yaml; " + deploy("V=6 DRIVER=none"))
	n.says(deploy("V=7 DRIVER=none"))
	require.Equal(t, "db tty", n.storedLogs())
	require.Contains(t, n.logs("tty"), "n1 tty-1 (removed): tty 5")
	require.NotContains(t, n.says("appctl logs -p shop"), "tty")
	n.refuses("appctl logs -p shop tyy", `shop has no service "tyy"`)

	t.Log("after a removal, logs stay only with their data")
	n.says(deploy("V=8 KEY=last-canary") + "; appctl rm -y")
	require.Equal(t, "db", n.storedLogs())
	n.WriteFile("/other/compose.yaml", "x-corebox: {settle: 0s}\nservices: {web: {image: 127.0.0.1:5000/app:1, command: sleep 9999}}")
	n.says("cd other; appctl deploy -p shop -y")
	require.Empty(t, n.sh("appctl logs -p shop --since 1h"))
	require.Subset(t, n.logs("db --since 1h"), []string{ofDB[0], "n1 db-1 (removed): db 8 [redacted]"})
	n.says("appctl leftovers -p shop --delete -y")
	require.Empty(t, n.storedLogs())
}

func TestLogsStayOnTheNodeThatAServiceHasLeft(t *testing.T) {
	t.Parallel()
	l := newLab(t, "role=any")
	first, second := l.first, l.join()
	second.push("app:1", "one")
	first.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services:
  db:
    image: 127.0.0.1:5000/app:1
    command: sh -c '[ -e /rows/x ] && echo ready || echo password sesame; touch /rows/x; exec sleep 9999'
    volumes: ["rows:/rows"]
volumes: {rows: {}}`)
	first.says("cd shop; appctl deploy --node n1; appctl move --to n2")
	first.await("ready", "appctl logs -p shop")
	require.Equal(t, []string{"n1 db-1 (removed): password sesame", "n2 db-1: ready"}, first.logs("db"))

	t.Log("a log that cannot be stored fails no deploy")
	second.WriteFile(project.DataDir+"/shop/logs.db", "")
	first.says("cd shop; sed -i s/9999/9998/ compose.yaml; appctl deploy")

	t.Log("the logs of a service that is in use outlast its leftovers")
	first.says("cd shop; appctl move --to n1; appctl leftovers --delete -y", "n1 a replaced copy")
	require.Contains(t, first.logs("db"), "n1 db-1 (removed): password sesame")
}
