package appstatus

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func TestTheWorstLoss(t *testing.T) {
	at := time.Date(2027, 1, 5, 4, 0, 0, 0, time.UTC)
	good := runs.Record{Succeeded: at.Add(time.Minute), Saved: runs.Saved{Snapshot: at, Took: time.Minute}}
	good.SetData("s3:all", []string{"rows"})
	rejected := good.End("its trial has failed", at)
	rejected.Snapshot = at.Add(5 * time.Hour)
	rows := Data{Stored: project.Stored{Name: "rows", Services: []string{"db"}}}
	cache := Data{Stored: project.Stored{Name: "cache", Services: []string{"db"}}}
	logs := Data{Stored: project.Stored{Name: "/var/log", Kind: project.OfSystem}}
	const saved = "; saved up to 2027-01-05 04:00 UTC"
	for want, c := range map[string]struct {
		schedule   string
		record     runs.Record
		age        time.Duration
		data       []Data
		lacksNodes bool
	}{
		"1h of writes" + saved:    {schedule: "hourly", record: good, data: []Data{rows, logs}},
		"3d of writes" + saved:    {schedule: "0 3 * * mon-fri", record: good, data: []Data{rows}},
		"2h30m of writes" + saved: {schedule: "hourly", record: good, age: 150 * time.Minute, data: []Data{rows}},
		"5h of writes, and growing, because the last backup of db has failed" + saved:       {schedule: "hourly", record: rejected, age: 5 * time.Hour, data: []Data{rows}},
		"all of cache, which no backup has; 24h of writes to the rest" + saved:              {schedule: "daily", record: good, data: []Data{rows, cache}},
		"all of rows, which no backup has":                                                  {schedule: "hourly", data: []Data{rows}},
		"1h of writes" + saved + "; it may be more, because a node has not listed its data": {schedule: "hourly", record: good, lacksNodes: true},
	} {
		db := projecttest.WithBackup(project.Service{Name: "db", Data: []string{"rows"}}, project.Backup{Repository: "s3:all", Schedule: c.schedule})
		a := Application{Services: []Service{{Name: "db", saved: catalog.ReportOf(db, c.record)}}, Data: c.data}
		require.Equal(t, "worst loss: "+want, strings.Join(a.worstLoss(at.Add(c.age), c.lacksNodes).Lines(), "\n"))
	}

	db := projecttest.WithBackup(project.Service{Name: "db", Data: []string{"rows"}}, project.Backup{Repository: "s3:all", Schedule: "hourly"})
	ended := []Instance{{Vitals: &project.Vitals{Finished: at.Add(2 * time.Hour)}}}
	a := Application{Services: []Service{{Name: "db", State: judge.Stopped, Instances: ended, saved: catalog.ReportOf(db, good)}}, Data: []Data{rows}}
	require.EqualValues(t, 2*3600, a.worstLoss(at.Add(9*time.Hour), false).Seconds, "a stopped service writes nothing")
	a.Services[0].State = judge.Running
	require.EqualValues(t, 9*3600, a.worstLoss(at.Add(9*time.Hour), false).Seconds)
	a.Services[0] = Service{Name: "db", saved: catalog.ReportOf(db, runs.Record{}), isRestored: true}
	require.Equal(t, []string{"worst loss: the writes to rows since the restore"}, a.worstLoss(at, false).Lines())
	require.Equal(t, "none since its restore; see 'appctl snapshots'", a.backupOf(rows))
	require.Nil(t, Application{Data: []Data{logs}}.worstLoss(at, false))
}
