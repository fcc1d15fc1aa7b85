//go:build full

package helper_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPreStopRunsAtEveryStop(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	revision := func(word, last string) string {
		return n.deploy("shop", `
services:
  db:
    <<: *app
    volumes: [data:/data]
    stop_signal: SIGUSR1
    stop_grace_period: 5s
    command: [sh, -c, 'trap exit USR1; sleep 9999 & wait']
    pre_stop:
      - {command: [sh, -c, 'echo $$WORD >>log'], working_dir: /data, environment: {WORD: `+word+`}}
      - {command: `+last+`}
volumes: {data: }`)
	}
	n.says(revision("hangs", "sleep 9999"))
	n.says(revision("fails", "cat /absent"))
	n.says(revision("exits", "sh -c 'kill -USR1 1; sleep 9999'"))
	n.says("nodectl restart shop/db")
	n.says("echo [$(box exec shop-db-1 cat /data/log)]", "[hangs fails exits]")
}

func TestAnAddedReplicaIsInDNSOnceItIsHealthy(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	revision := func(replicas string) string {
		return n.deploy("shop", `
services:
  client: *app
  web:
    <<: *app
    healthcheck: {test: [CMD, cat, /ready], interval: 1s, start_period: 5m}
    deploy: {replicas: `+replicas+`, update_config: {order: start-first}}`) + "--no-wait"
	}
	const count = "echo [$(box exec shop-client-1 nslookup -type=a web. | grep -c ^Name)]"
	n.says(revision("1"))
	n.await("[1]", count) // no other replica could serve
	n.await("shop-web-1", "box ps")
	n.sh("box exec shop-web-1 sh -c 'echo >/ready'")
	n.says("nodectl group status shop --wait")
	n.says(revision("2"))
	n.await("shop-web-2", "box ps")
	n.says(count, "[1]")
	n.sh("box exec shop-web-2 sh -c 'echo >/ready'")
	n.await("[2]", count)
}

func TestDiffShowsEditsAndImpossibleLimits(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	set := func(limit string) string {
		return n.deploy("shop", "\nservices: {web: {<<: *app, ulimits: {nofile: "+limit+"}}}")
	}
	diff := func(limit string) string { return strings.Replace(set(limit), "group set", "group diff", 1) }
	n.refuses(diff("-1"), "cannot be unlimited")
	n.refuses(diff("{soft: 200, hard: 100}"), "above the hard limit")
	n.says(set("100"))
	require.NotContains(t, n.says(diff("100")), "keeps what")
	n.sh("box update --restart always shop-web-1; box rename shop-web-1 other")
	n.says(diff("100"), "'docker update' did", "'docker rename' did")
	require.NotContains(t, n.says(diff("200")), "keeps what")
}
