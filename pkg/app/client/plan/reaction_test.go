package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/rollout"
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
