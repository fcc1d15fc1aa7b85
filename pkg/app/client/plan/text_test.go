package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
)

func TestEveryKindHasAClassAndASentence(t *testing.T) {
	for kind := range Downtime + 1 {
		finding := Risk{Kind: kind, Service: "web", Object: "it", Detail: "n1"}
		require.NotEmpty(t, finding.Text(advice.Words{}, "shop"), "Risk.Text lacks the kind %d", kind)
		require.NotZero(t, kind.Class(), "classes.go lacks the kind %d", kind)
		summary := Summarize([]Risk{finding}, "shop")
		require.Equal(t, kind.Class() == ClassRisk, summary != "", "the summary of the kind %d", kind)
		require.NotContains(t, summary, "{")
	}
}

func TestAnApplicationHasOneLineForItsDowntimeAndOneForItsBackups(t *testing.T) {
	p := Plan{Application: "shop", Risks: []Risk{
		{Kind: ServiceRemoved, Service: "cron"}, {Kind: Downtime, Service: "db", Detail: "wiki"}, {Kind: Downtime, Service: "web"}, {Kind: PasswordComes, Object: "a.test"},
	}}
	p.Risks = append(p.Risks, Risk{Kind: DataUnsaved, Service: "db", Object: "./a"}, Risk{Kind: DataUnsaved, Service: "web", Object: "./b"})
	notes := []string{"a.test will ask every visitor for a password", "service db: no backup has ./a; service web: no backup has ./b", "services db and web are down for a while, also for wiki"}
	require.Equal(t, notes, p.NoteTexts(advice.Words{}))
	require.Equal(t, []string{"service cron is removed"}, p.RiskTexts(advice.Words{}))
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
