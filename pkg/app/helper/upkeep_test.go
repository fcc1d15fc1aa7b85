//go:build full

package helper_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func (n *node) lastRun(service string) (r runs.Record) {
	n.t.Helper()
	value := n.sh(n.kvctl() + "get --print-value-only " + layout.Runs + "shop." + service + "/" + n.Name + "/last")
	require.NoError(n.t, json.Unmarshal([]byte(value), &r))
	return r
}

// runScheduledAfter makes the cluster's backups of some services due, as if their upkeep had been some time earlier.
func (n *node) runScheduledAfter(passed time.Duration, services ...string) {
	n.t.Helper()
	script := ""
	for _, name := range services {
		r := n.lastRun(name)
		r.Schedule, r.Began, r.Expired = "daily", time.Now().AddDate(0, 0, -2), r.Expired.Add(-passed)
		r.Upkeep.Checked, r.Upkeep.Pruned, r.Upkeep.Measured = r.Upkeep.Checked.Add(-passed), r.Upkeep.Pruned.Add(-passed), r.Upkeep.Measured.Add(-passed)
		value, err := json.Marshal(r)
		require.NoError(n.t, err)
		n.WriteFile("/"+name+".json", string(value))
		script += fmt.Sprintf("%sput %sshop.%s/%s/last <%[3]s.json; ", n.kvctl(), layout.Runs, name, n.Name)
	}
	lock := projectdir.Local{Root: string(n.Root), Group: "shop"}.Path("schedule.lock") // or noded might start with the first service alone
	n.t.Log(n.sh("flock " + lock + " sh -ec '" + script + "'; box group compose " + project.InheritedVerb + " -- shop 2>&1"))
}

// The image notes each start of restic.
func TestHowOftenABackupStartsRestic(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := newLab(t, "role=shop").first
	n.WriteFile("/wrapper", "#!/bin/sh\n"+`case "$3" in --with-cache) echo files;; *) echo $1;; esac >>/cache/starts; exec /restic "$@"`)
	n.pushPrograms("restic:1", "cp "+v.restic+" .; install ../wrapper bin/restic; mkdir cache", "", "/usr/bin/env")
	n.says(n.deploy("shop", "services: {db: {<<: *app, volumes: [/data]}, web: {<<: *app, volumes: [/data]}}"))
	n.inside("db", "head -c 600000 /dev/urandom >/data/rows")
	n.inside("web", "echo page >/data/index")
	n.says(v.setting() + "--yes --schedule daily --keep last=1")
	log := projectdir.Local{Root: string(n.Root), Group: "shop"}.Path("restic", "starts")
	starts := func() string { // the listings of the files and of the snapshots run at once
		verbs := strings.Fields(n.sh("cat " + log + "; rm " + log))
		if at := slices.Index(verbs, "files"); at >= 0 {
			verbs = append(slices.Delete(verbs, at, at+1), "files")
		}
		return strings.Join(verbs, " ")
	}
	require.Equal(t, 1, strings.Count(starts(), "check"))
	size := n.lastRun("db").Upkeep.Size
	require.InDelta(t, 600000, size, 50000)

	const ordinary = "snapshots backup backup"
	n.runScheduledAfter(0, "db", "web")
	require.Equal(t, ordinary+" files", starts())
	n.inside("db", "head -c 100000 /dev/urandom >/data/more")
	said := n.says("appctl backup -p shop 2>&1")
	require.Equal(t, ordinary+" check", starts())
	last := n.lastRun("db")
	require.InDelta(t, 100000, last.Added, 20000)
	require.InDelta(t, size+100000, last.Upkeep.Size, 30000)

	t.Log("the snapshots are those that the command has named, and have the time of their common pause")
	all := n.snapshotsOfAll()
	require.Len(t, all, 6)
	for _, s := range all {
		if s.Time.Equal(last.Snapshot) {
			require.Contains(t, said, s.ID[:8])
		}
	}
	require.True(t, all[2].Time.Equal(last.Snapshot))
	require.WithinDuration(t, last.Snapshot, n.lastRun("web").Snapshot, 100*time.Millisecond)
	starts()

	t.Log("a day later, one check and one prune serve both services")
	n.runScheduledAfter(25*time.Hour, "db", "web")
	require.Equal(t, ordinary+" check forget prune stats", starts())
	require.Len(t, n.snapshotsOfAll(), 6)
	require.InDelta(t, 100000, *n.lastRun("db").Upkeep.Growth, 30000)

	t.Log("a lost pack is noticed at once, and fails each backup until it is repaired")
	n.sh("find " + v.dir + "/shop/data -type f -size +200k -delete")
	n.runScheduledAfter(0, "db")
	require.Contains(t, n.lastRun("db").Failure, "fails its check")
	n.refuses("appctl backup -p shop web 2>&1", "fails its check", "--repair")
	n.says("appctl backup -p shop --repair 2>&1")
	n.says("appctl cp -p shop --snapshot latest db:/data/rows rows 2>&1; wc -c rows", "600000")
	starts()
	n.runScheduledAfter(0, "db", "web")
	require.Equal(t, ordinary+" files", starts())
}
