package appstatus

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/internal/judge"
	"github.com/corebox-os/corebox/pkg/internal/cluster/advice"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestABackupIsNotOverstated(t *testing.T) {
	at := time.Unix(1e9, 0)
	report := catalog.ServiceReport{Kind: "backup", Succeeded: at, Proved: at, Proof: "restored", Failure: "full", Dumped: []string{"uploads"}, Unsaved: []string{"cache"}}
	a := Application{Services: []Service{{Name: "db", State: judge.Stopped, Schedule: report}}}
	of := func(name string) string {
		return a.backupOf(Data{Stored: project.Stored{Name: name, Services: []string{"db"}}})
	}
	require.Equal(t, "only what the dump has: 2001-09-09 01:46 UTC, restored; the last run has failed; suspended", of("uploads"))
	require.Equal(t, "none", of("cache"))

	var withoutQuorum facts
	new(Reader).readCatalog(t.Context(), &withoutQuorum)
	a = describe(withoutQuorum, advice.Words{})
	require.Equal(t, judge.Unknown, of("uploads"))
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

func TestAdviceRepeatsTheContext(t *testing.T) {
	var f facts
	const status = `{"name": "shop", "phase": "reverted", "failure": {"node": "n1", "reason": "see 'nodectl group history shop'"},
		"target": {"number": 2, "digest": "e", "services": [{"name": "web"}]}, "stable": {"number": 1, "digest": "d", "services": [{"name": "web"}]}}`
	require.NoError(t, json.Unmarshal([]byte(status), &f.Status))
	f.HasQuorum, f.Placed = true, map[string][]string{"web": {"n1"}}
	a := describe(f, advice.Words{Context: "staging"})
	require.Equal(t, []string{"service web on n1 is down with its node; see 'nodectl nodes --context staging'"}, a.Problems)
	require.Equal(t, []string{
		"revision 2 failed on n1: see 'appctl --context staging history -p shop'",
		"to end the warning, deploy a corrected revision, or keep the earlier one with 'appctl --context staging rollback -p shop --to 1'",
	}, a.Notes)
}
