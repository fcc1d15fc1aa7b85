package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestACopyWaitsForAnOpenClientOnAnotherNode(t *testing.T) {
	stateOf := func(label, nodeOfWorker string) State {
		return State{Name: "staging", Services: []Service{
			{Service: project.Service{Name: "db"}.WithEgress(label), Nodes: []string{"n1"}},
			{Service: project.Service{Name: "worker"}.WithEgress(label), Nodes: []string{nodeOfWorker}},
		}}
	}
	refusal := func(now State) error {
		f := Facts{Now: now, Wanted: stateOf(egress.Confined, now.Services[1].Nodes[0]), Arrivals: []Arrival{{Service: "db", Origin: "a snapshot", CopyOf: "shop"}}}
		return Make(f, Intent{Verb: Restore}).Refusal
	}
	require.ErrorContains(t, refusal(stateOf("", "n2")), "service worker on n2 could reach the data of shop")
	require.NoError(t, refusal(stateOf("", "n1")))
	require.NoError(t, refusal(stateOf(egress.Confined, "n2")))
	stopped := stateOf("", "n2")
	stopped.Services[1].Service = stopped.Services[1].Stop()
	require.NoError(t, refusal(stopped))

	for name, edit := range map[string]func(*Facts){
		"it runs once":        func(f *Facts) { f.Now.Services[1].Once = true },
		"it stays open":       func(f *Facts) { f.Wanted = f.Now },
		"the data is its own": func(f *Facts) { f.Arrivals[0].CopyOf = "" },
	} {
		f := Facts{Now: stateOf("", "n2"), Wanted: stateOf(egress.Confined, "n2"), Arrivals: []Arrival{{Service: "db", CopyOf: "shop"}}}
		require.NoError(t, refusalOfOpenClient(f.with(edit), advice.Words{}), name)
	}
}
