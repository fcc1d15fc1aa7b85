package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
)

// Risk.Text and Summarize each end with the sentence of one kind, which a kind without its own case would get too.
func TestEveryKindOfRiskHasItsOwnSentences(t *testing.T) {
	risk := func(kind Kind) Risk { return Risk{Kind: kind, Service: "web", Object: "it", Detail: "n1"} }
	for kind := range Downtime {
		require.NotEqual(t, risk(Downtime).Text(advice.Words{}, "shop"), risk(kind).Text(advice.Words{}, "shop"), "Risk.Text lacks the kind %d", kind)
	}
	for _, verb := range []Verb{Deploy, Apply, Rollback, Restore, Undo, Move, Rename, Stop, Start, Restart, Scale, Remove, BackUp, RunJob, SetProxy, AutoUpdate} {
		for _, kind := range habitOf(Intent{Verb: verb}).needs {
			isAsIrreversible := Summarize([]Risk{risk(kind)}, "shop") == Summarize([]Risk{risk(Irreversible)}, "shop")
			require.Equal(t, kind == Irreversible, isAsIrreversible, "Summarize lacks the kind %d", kind)
		}
	}
}

func TestWrittenFilesOfARemovedNodeComeBackWithTheWholeApplication(t *testing.T) {
	var f Facts
	now := Service{Nodes: []string{"n2"}}
	now.Name = "web"
	f.Now.Services, f.Wanted.Services = []Service{now}, []Service{{Service: now.Service}}
	require.Empty(t, risksOfLeaving(f, now))

	f.SavedFiles = []string{"web"}
	risks := risksOfLeaving(f, now)
	require.Len(t, risks, 1)
	require.Contains(t, risks[0].Text(advice.Words{}, "shop"), "run 'appctl restore -p shop --to NODE'")
}
