//go:build full

package helper_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// recordOf returns the record of the backups of GROUP.SERVICE.
func (n *node) recordOf(task string) (r runs.Record) {
	n.t.Helper()
	require.NoError(n.t, json.Unmarshal([]byte(n.sh(n.kvctl()+"get --print-value-only "+layout.Runs+task+"/n1/last")), &r))
	return r
}

// missHours makes the last scheduled backup three hours old. Its schedule is that of a zone in which it is about noon.
func (n *node) missHours(task string) {
	n.t.Helper()
	n.await(`"schedule":"`, n.kvctl()+"get "+layout.Runs+task+"/n1/last | grep daily | grep -v running")
	r := n.recordOf(task)
	r.Began = time.Now().Add(-3 * time.Hour)
	text, err := json.Marshal(r)
	require.NoError(n.t, err)
	n.WriteFile("/record.json", string(text))
	n.sh(n.kvctl() + "put " + layout.Runs + task + `/n1/last "$(cat record.json)"`)
}

func TestHourlyBackupsSpareAStopAndGiveWay(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab("/usr/bin/ssh").first
	n.says(n.deploy("shop", `
services:
  db:
    <<: *app
    volumes: [/data]
    healthcheck: {test: "true", interval: 1s}
    x-corebox: {backup: {trial: off, restore: "cat >/data/rows", dump: "if rm /tmp/slow; then sleep 7777; fi; cat /data/rows"}}`))
	n.says(n.deploy("wiki", "services: {db: {<<: *app, volumes: [/data], x-corebox: {backup: {stop: true, trial: off}}}}"))
	n.inside("db", "echo saved >/data/rows")
	n.says("appctl status -p shop", "worst loss: all of ")

	n.serveSFTP("127.0.0.1:2222")
	n.sh(`echo "[127.0.0.1]:2222 $(cat shop/key.pub)" >known_hosts`)
	options := fmt.Sprintf(" --ssh-key shop/key --known-hosts known_hosts --timezone Etc/GMT%+d", time.Now().UTC().Hour()-12)
	setting := strings.Replace(v.setting(), v.dir, "sftp://backup@127.0.0.1:2222/"+v.dir+options, 1)
	n.says(setting, "schedule: hourly, but ", "backed up db")
	n.says(setting+"--no-backup", "schedule: hourly, but ")
	t.Log(n.says(setting+"--dry-run --keep last=7", "the backups are hourly now"))
	t.Log(n.says("appctl backups", "the backup of db stops a service", "REPOSITORY OF"))
	t.Log(n.says("appctl status -p shop", "worst loss: 1h of writes"))
	t.Log(n.says("appctl status -p wiki", "h of writes", "daily instead of hourly, because the backup of db stops a service"))
	n.says("appctl status -p shop -o json", `"worstLoss":{"seconds":3600,`)

	t.Log("a scheduled backup that hangs gives way, and is repeated")
	started := n.start("wiki-db-1")
	n.inside("db", ": >/tmp/slow")
	n.missHours("wiki.db")
	n.missHours("shop.db")
	n.await("7777", "box top shop-db-1")
	began := time.Now()
	n.says("timeout 60 appctl backup -p shop", "backed up db")
	t.Logf("the operator's backup took %v", time.Since(began))
	require.NotContains(t, n.says("appctl status -p shop"), "failed")
	n.await("by=schedule", "appctl snapshots -p shop")
	require.Empty(t, n.recordOf("shop.db").Failure)

	require.Equal(t, started, n.start("wiki-db-1"))
	require.NotContains(t, n.says("appctl status -p wiki; appctl snapshots -p wiki"), "by=schedule")
}
