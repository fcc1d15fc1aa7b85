package appstatus

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestOnlyWhatWorksIsRunning(t *testing.T) {
	reports := func(problem string) func(*facts) {
		return func(f *facts) { f.nodes["n1"].Status.Problems = []string{problem} }
	}
	for name, c := range map[string]struct {
		change func(*facts)
		want   string
	}{
		"another application fails": {reports("workload shop-web-x-db-1: it is unhealthy"), running},
		"a backup fails":            {reports("backup shop/web: the last run has failed"), running},
		"a container is missing":    {reports("workload shop/web: it has no container"), failing},
		"a port is closed":          {reports("service shop-web (shop-web-1:80): refused"), failing},
		"a named container fails":   {reports("workload front: it is unhealthy"), unknown},
		"the engine is down":        {reports("workloads: boxd is not running"), unknown},
		"no quorum":                 {func(f *facts) { f.hasQuorum = false }, unknown},
		"no response":               {func(f *facts) { f.silent = []string{"n1"} }, unknown},
		"the node is down":          {func(f *facts) { clear(f.nodes) }, failing},
		"no node matches":           {func(f *facts) { clear(f.placed) }, failing},
		"only standbys":             {func(f *facts) { f.vitals["n1"] = []project.Vitals{{Service: "web", State: standby}} }, failing},
		"only a successor is not ready": {func(f *facts) {
			f.vitals["n1"] = []project.Vitals{{Service: "web", State: starting, Problem: "has not passed its health check", IsCovered: true}}
		}, running},
		"no quorum, and its node responds": {func(f *facts) {
			f.hasQuorum, f.vitals["n1"] = false, []project.Vitals{{Service: "web", State: running, Running: 1}}
		}, unknown},
		"between two crashes": {func(f *facts) {
			f.vitals["n1"] = []project.Vitals{{Service: "web", State: running, Running: 1, Containers: []string{"front"}}}
			reports("workload front: it keeps restarting")(f)
		}, failing},
		"stopped on a node that is down": {func(f *facts) {
			f.Target.Stopped, f.Problem = []string{"web"}, "no live node"
			clear(f.nodes)
		}, stopped},
	} {
		f := facts{
			hasQuorum: true, placed: map[string][]string{"web": {"n1"}}, vitals: map[string][]project.Vitals{},
			nodes: map[string]registry.Entry{"n1": {Status: new(registry.Status)}},
		}
		const status = `{"name": "shop", "phase": "done", "target": {"digest": "d", "services": [{"name": "web"}]}, "nodes": [{"node": "n1", "state": "current"}]}`
		require.NoError(t, json.Unmarshal([]byte(status), &f.Status))
		c.change(&f)
		app := judge(f)
		require.Equal(t, c.want, app.State, name)
		require.Equal(t, c.want == running || c.want == stopped, len(app.Problems) == 0, name)
	}
}

func TestABackupIsNotOverstated(t *testing.T) {
	at := time.Unix(1e9, 0)
	report := catalog.ServiceReport{Kind: "backup", Succeeded: at, Proved: at, Proof: "restored", Failure: "full", Dumped: []string{"uploads"}, Unsaved: []string{"cache"}}
	a := Application{Services: []Service{{Name: "db", State: stopped, Schedule: report}}}
	of := func(name string) string {
		return a.backupOf(Data{Stored: project.Stored{Name: name, Services: []string{"db"}}})
	}
	require.Equal(t, "only what the dump has: 2001-09-09 01:46 UTC, restored; the last run has failed; suspended", of("uploads"))
	require.Equal(t, "none", of("cache"))

	var withoutQuorum facts
	new(Reader).readCatalog(t.Context(), &withoutQuorum)
	a = judge(withoutQuorum)
	require.Equal(t, unknown, of("uploads"))
}

func TestAReaderSeesJobsAndStandbys(t *testing.T) {
	up := registry.Entry{Status: new(registry.Status)}
	f := facts{
		hasQuorum: true, placed: map[string][]string{"report": {"n1"}, "web": {"n1", "n2"}}, nodes: map[string]registry.Entry{"n1": up, "n2": up},
		locks: []discovery.Candidate{{Lock: "other", Node: "n1", State: "active"}, {Lock: "front", Node: "n2", State: "active"}},
	}
	const status = `{"name": "shop", "phase": "done", "nodes": [{"node": "n1", "state": "current"}, {"node": "n2", "state": "current"}],
		"target": {"digest": "d", "services": [{"name": "report"}, {"name": "web"}], "jobs": ["report"], "locks": {"web": "front"}}}`
	require.NoError(t, json.Unmarshal([]byte(status), &f.Status))
	app := judge(f)
	require.Equal(t, scheduled, app.Services[0].State)
	require.Equal(t, []Instance{{Node: "n1", State: standby}, {Node: "n2", State: running}}, app.Services[1].Instances)
	f.locks = nil
	require.Equal(t, failing, judge(f).State)
}

func TestWhichDataIsLeftBehind(t *testing.T) {
	var f facts
	require.NoError(t, json.Unmarshal([]byte(`{"name": "shop", "target": {"services": [{"name": "db", "home": {"node": "n2"}}]}}`), &f.Status))
	isLeftBehind := func(node, application, service string) bool {
		return Data{node, project.Stored{Group: application, Services: []string{service}}}.IsLeftBehind(f.Status)
	}
	require.True(t, isLeftBehind("n1", "shop", "db"))
	require.False(t, isLeftBehind("n2", "shop", "db"))
	require.False(t, isLeftBehind("n1", "shop", "removed"))
	require.False(t, isLeftBehind("n1", "blog", "db"))
}

func TestAProblemThatLastsIsRepeated(t *testing.T) {
	w, worker := waits{}, project.Vitals{Problem: "keeps restarting", Restarts: 9}
	var due []int64
	for second := range int64(84) {
		if w.isDue("n1/worker", worker, time.Unix(second, 0)) {
			due = append(due, second)
		}
	}
	require.Equal(t, []int64{5, 65}, due)
}

func TestOnlyALogWithTheCauseIsAdvised(t *testing.T) {
	a := Application{Name: "shop"}
	for _, problem := range []string{"cannot start", "has no container", "lacks the secret health", "is paused", "is not on its network back"} {
		require.NotContains(t, a.pointToCause("web", problem), "logs", problem)
	}
	for _, problem := range []string{"has exited with code 1", "is unhealthy", "keeps restarting"} {
		require.Contains(t, a.pointToCause("web", problem), "appctl logs -p shop web", problem)
	}
}
