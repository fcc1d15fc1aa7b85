package succession

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func kinds(steps []Step) (all []Action) {
	for _, s := range steps {
		all = append(all, s.Action)
	}
	return all
}

// requireStaged fails if the runner would leave a step out, or take it in another order than the operator has seen.
func requireStaged(t *testing.T, p Plan) {
	t.Helper()
	var taken []Step
	for _, stage := range p.Command.Stages() {
		steps, err := p.StepsOf(Stage{Actions: stage.Actions})
		require.NoError(t, err)
		taken = append(taken, steps...)
	}
	require.Equal(t, p.Steps, taken)
}

func stageOf(c Command, a Action) Stage {
	stages := c.Stages()
	return stages[slices.IndexFunc(stages, func(s Stage) bool { return slices.Contains(s.Actions, a) })]
}

func TestTheStagesHaveEachStepOfAReplacement(t *testing.T) {
	f := cluster(application(project.ProxyGroup, onOld, service("caddy")), application("shop", onOld, withData(service("web"))))
	f.New, f.Domains = Node{IsPending: true}, []string{"shop.test"}
	p := Make(f)
	want := []Action{Install, AddAddress, CopyLabels, Promote, ShareProxy, MoveApplications, AwaitDNS, MoveProxy, DropLabel, DropAddress, Remove, DeleteJournal, RetireCA}
	require.Equal(t, want, kinds(p.Steps))
	requireStaged(t, p)
	for action, connects := range map[Action]bool{Install: false, AddAddress: true, DropAddress: false, Remove: true, RetireCA: false} {
		require.Equal(t, connects, stageOf(Replace, action).Connects(), action)
	}
	require.True(t, TakeContext.IsOnWorkstation())
	require.False(t, WriteJournal.IsOnWorkstation())
}

func TestOnlyAnEmptyNodeIsRemoved(t *testing.T) {
	for name, c := range map[string]struct {
		edit    func(*Facts)
		refused []Action
	}{
		"empty":       {func(*Facts) {}, nil},
		"data":        {func(f *Facts) { f.Groups = []Group{application("shop", onOld, withData(service("db")))} }, []Action{AwaitDNS, Remove}},
		"a container": {func(f *Facts) { f.Old.Containers = []Container{{Name: "mine"}} }, []Action{AwaitDNS, Remove}},
		"the proxy":   {func(f *Facts) { f.Groups = []Group{application(project.ProxyGroup, onOld, service("caddy"))} }, []Action{Remove}},
		"a label":     {func(f *Facts) { f.Old.Labels["added"] = "since" }, []Action{Remove}},
		"the replica": {func(f *Facts) { f.New.Replica = false }, []Action{Remove}},
		"down":        {func(f *Facts) { f.New.Status = nil }, []Action{CopyLabels, AwaitDNS, Remove}},
	} {
		f := cluster()
		c.edit(&f)
		for _, action := range []Action{CopyLabels, AwaitDNS, Remove} {
			_, err := Make(f).StepsOf(stageOf(Replace, action))
			require.Equal(t, slices.Contains(c.refused, action), err != nil, "%s, %d: %v", name, action, err)
		}
	}
}

func TestARemovalDrainsAndFreesTheSeatThatWasAdded(t *testing.T) {
	removal := func(f Facts) Removal {
		steps := Make(f).Steps
		return steps[slices.Index(kinds(steps), Remove)].Removal
	}
	require.Equal(t, Removal{Name: "old"}, removal(cluster()))
	f := cluster(application("web", "role=web", Service{Nodes: []string{"new", "old"}}))
	f.Journal.Replicas = 3
	require.Equal(t, Removal{Name: "old", Drains: true, Replicas: 3}, removal(f))
	f.Old.Leaving, f.Old.Status = true, nil
	require.Equal(t, Removal{Name: "old"}, removal(f), "an interrupted removal has done both")
	f.New = Node{IsPending: true}
	require.ErrorContains(t, Make(f).Refusal, "nodectl remove old")

	require.True(t, Removal{Replicas: 1}.FreesSeat(2))
	require.False(t, Removal{Replicas: 3}.FreesSeat(3))
	require.False(t, Removal{}.FreesSeat(3))
}

func TestAReplacementSendsNoWritesToTheWrongStore(t *testing.T) {
	p := plan.Plan{Application: "shop", Risks: []plan.Risk{{Kind: plan.Downtime, Service: "web"}}}
	require.NoError(t, CheckRisks(p, advice.Words{}))
	p.Refusal = errors.New("refused")
	require.Equal(t, p.Refusal, CheckRisks(p, advice.Words{}))
	p.Refusal, p.Risks = nil, append(p.Risks, plan.Risk{Kind: plan.WritesMisled, Service: "web"})
	require.Error(t, CheckRisks(p, advice.Words{}))
}

func TestAJournalIsOfOneHost(t *testing.T) {
	j := CommandJournal{Key: "key", Revision: 7, Machine: "a", New: "first", Replicas: 3}
	require.Equal(t, CommandJournal{Key: "key", Revision: 7, Machine: "b", New: "second"}, j.For("b", "second"))
	require.Equal(t, CommandJournal{Key: "key", Revision: 7, Machine: "a", New: "second", Replicas: 3}, j.For("a", "second"))
	j.Moves = [][]Move{{{Application: "shop"}}}
	require.Equal(t, j, j.For("a", "second"))
}

func TestAContextLosesOnlyTheAddressesOfTheOldNode(t *testing.T) {
	old, successor := registry.Node{Name: "old", ID: "1", Address: netip.MustParseAddr("10.0.0.1")}, registry.Node{ID: "2"}
	ofOld := []Probe{{Address: "a", Host: "alias", NodeID: "1"}, {Address: "b", Host: "old"}, {Address: "c", Host: "10.0.0.1"}}
	require.Equal(t, Reach{Old: []string{"a", "b", "c"}}, ReachOf(append(ofOld, Probe{Address: "silent", Host: "other"}), old, successor))
	require.Equal(t, Reach{HasOther: true}, ReachOf([]Probe{{Host: "old", NodeID: "3"}}, old, successor))
	require.Equal(t, Reach{HasOther: true, HasNew: true}, ReachOf([]Probe{{NodeID: "2"}, {NodeID: "3"}}, old, successor))
}
