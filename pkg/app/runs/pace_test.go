package runs

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// hourlyStore has a setting that prefers hourly backups, and the records of the group shop by service.
type hourlyStore struct {
	clientv3.KV
	records map[string]Record
}

func (s hourlyStore) Get(_ context.Context, key string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	task, _ := TaskOf(key)
	value, err := json.Marshal(s.records[task.Service])
	if key == layout.Backups {
		value = []byte(`{"schedule": "daily", "repository": "s3:all", "prefersHourly": true}`)
	}
	return &clientv3.GetResponse{Header: &pb.ResponseHeader{}, Kvs: []*mvccpb.KeyValue{{Value: value, ModRevision: 1}}}, err
}

// newShop returns the root of a node with the services web and db, which has some options for its backups.
func newShop(t *testing.T, options project.BackupOptions) string {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	write := func(file string, content []byte) {
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, content, 0o600))
	}
	for name, o := range map[string]project.BackupOptions{"web": {}, "db": options} {
		volumes := json.RawMessage(`[{"type": "bind", "source": "/srv/` + name + `", "target": "/data"}]`)
		s := project.Service{Name: name, Data: []string{"/srv/" + name}, Definition: project.Definition{"volumes": volumes}}
		text, err := json.Marshal(projecttest.WithBackupOptions(s, o))
		require.NoError(t, err)
		write(l.DefinitionPath(name), project.Pack(text))
	}
	write(filepath.Join(l.Root, project.AssignmentPath(l.Group)), []byte(`{"services": [{"name": "db", "part": "db"}, {"name": "web", "part": "web"}]}`))
	return l.Root
}

func TestWhichApplicationsAreHourly(t *testing.T) {
	for name, c := range map[string]struct {
		options  project.BackupOptions
		cost     Cost
		saved    Saved
		isHourly bool
	}{
		"a cheap one":               {cost: Cost{Time: 3 * time.Minute}, isHourly: true},
		"a long first upload":       {saved: Saved{Took: time.Hour}, isHourly: true},
		"slow together":             {cost: Cost{Time: 4 * time.Minute}},
		"it asks for a stop":        {options: project.BackupOptions{Stops: true}},
		"release 0.7.0 stopped it":  {saved: Saved{HasStopped: true}},
		"it stopped it, and failed": {cost: Cost{Stops: true}},
		"db has its own schedule":   {options: project.BackupOptions{Stops: true, Schedule: "daily"}, isHourly: true},
		"db has its own retention":  {options: project.BackupOptions{Stops: true, Keep: map[string]int{"last": 7}}, isHourly: true},
	} {
		web := Record{Schedule: "daily", Began: at(1, 0), Succeeded: at(1, 1), Cost: Cost{Time: 2 * time.Minute}}
		db := web
		db.Cost, db.Saved = c.cost, c.saved
		starts := 0
		m := Monitor{Root: newShop(t, c.options), Store: hourlyStore{records: map[string]Record{"web": web, "db": db}}, Start: func(string) { starts++ }, HasProcess: noProcess}
		require.Empty(t, m.Findings(t.Context(), at(1, 59)), name)
		require.Zero(t, starts, name)
		require.Empty(t, m.Findings(t.Context(), at(2, 30)), name)
		require.Equal(t, c.isHourly, starts == 1, name)
		overdue := m.Findings(t.Context(), at(4, 1))
		require.Equal(t, c.isHourly, len(overdue) > 0, name)
		if c.options.Stops && c.isHourly {
			require.Len(t, overdue, 1, "%s: only web is hourly", name)
		}
		m.Findings(t.Context(), at(24, 0))
		require.Len(t, m.Findings(t.Context(), at(24, 3)), 2, name)
	}
}

func TestAnHourlyFailureIsAProblemOnceItsRetryHasFailed(t *testing.T) {
	good := Record{Schedule: "daily", Began: at(2, 0), Succeeded: at(1, 1)}
	failed := good.End("refused", at(2, 1))
	m := Monitor{Root: newShop(t, project.BackupOptions{}), Store: hourlyStore{records: map[string]Record{"web": good, "db": failed}}, Start: func(string) {}, HasProcess: noProcess}
	require.Equal(t, finding.Pending, m.Findings(t.Context(), at(2, 2))[0].Severity)
	require.Equal(t, finding.Problem, m.Findings(t.Context(), at(2, 32))[0].Severity)
	require.False(t, failed.awaitsRetry(at(2, 2)), "a daily one is at once")
}

func TestALongFirstUploadIsNotOverdue(t *testing.T) {
	r := Record{Schedule: "daily", Began: at(1, 0), Running: true}.Paced(true)
	require.Empty(t, r.Problem("daily", at(0, 0), at(20, 0)))
	require.Contains(t, r.Problem("daily", at(0, 0), at(24, 1)), "overdue")
	r.Succeeded = at(0, 1)
	require.Contains(t, r.Problem("daily", at(0, 0), at(4, 1)), "has not ended")
}

func TestABackupThatHasGivenWayIsDueAndNoProblem(t *testing.T) {
	before := Record{Schedule: "daily", Began: at(0, 0)}
	r, _ := before.BeginBackup("daily", at(24, 0))
	r.GaveWay = at(24, 10)
	r = r.PutBack(before)
	require.Empty(t, r.Problem("daily", at(0, 0), at(25, 0)))
	require.Contains(t, r.Problem("daily", at(0, 0), at(27, 0)), "overdue")
	starved := r
	starved.GaveWay = at(30, 50)
	require.Contains(t, starved.Problem("daily", at(0, 0), at(31, 0)), "overdue")
	r, isDue := r.BeginBackup("daily", at(24, 11))
	require.True(t, isDue)
	require.Zero(t, r.GaveWay)
}
