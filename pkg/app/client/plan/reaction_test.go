package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhatFollowsAFailedRestore(t *testing.T) {
	for want, edit := range map[Reaction]func(*FailedRestore){
		UndoRestore:     func(*FailedRestore) {},
		ReportUnsettled: func(f *FailedRestore) { f.IsSettled = false },
		ReportRestored:  func(f *FailedRestore) { f.Works, f.Displaced = true, 0 },
		SalvageRestore:  func(f *FailedRestore) { f.Phase, f.Displaced = rollout.Reverted, 0 },
		ReportReverted:  func(f *FailedRestore) { f.Phase, f.Verb = rollout.Reverted, Undo },
		ReportFailure:   func(f *FailedRestore) { f.Verb = Undo },
	} {
		f := FailedRestore{Verb: Restore, IsSettled: true, Phase: rollout.Done, Displaced: 1}
		edit(&f)
		require.Equal(t, want, f.Reaction(), "%+v", f)
	}
}

func TestOnlyAChangeOfAProxyThatHadDomainsIsReverted(t *testing.T) {
	var p Plan
	require.Equal(t, ReportFailure, p.AfterFailedVerdict(Intent{Verb: SetProxy}))
	p.Health.Domains = []string{"a.test"}
	require.Equal(t, RevertProxy, p.AfterFailedVerdict(Intent{Verb: SetProxy}))
	require.Equal(t, ReportFailure, p.AfterFailedVerdict(Intent{Verb: Deploy}))
}

func TestASalvageStopsWhatFailsAndItsDependents(t *testing.T) {
	entry := func(name string, after ...string) (e project.Entry) {
		e.Name, e.After = name, after
		return e
	}
	failure := func(service string) *rollout.Failure {
		return &rollout.Failure{Reason: "it has failed", Cause: errcode.Cause{Code: errcode.Other, Service: service}}
	}
	s := Salvage{Entries: []project.Entry{entry("db"), entry("web", "db"), entry("cache")}}
	require.Equal(t, []string{"web"}, s.Next(nil, failure("web")))
	require.Equal(t, []string{"db", "web"}, s.Next(nil, failure("db")))
	require.Equal(t, []string{"db", "web", "cache"}, s.Next([]string{"db", "web"}, failure("cache")), "the definitions stay, although nothing runs")
	require.Nil(t, s.Next([]string{"web"}, failure("web")))
	require.Nil(t, s.Next(nil, nil))
}
