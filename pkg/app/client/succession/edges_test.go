package succession

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestAMoveKeepsTheOldNodeUntilItsClientsRun(t *testing.T) {
	obstacles := func(m Move) error {
		m.Application = "shop"
		return Plan{Steps: []Step{{Action: MoveApplications, Moves: []Move{m}}}}.Obstacles()
	}
	require.NoError(t, obstacles(Move{IsDone: true}))
	require.ErrorContains(t, obstacles(Move{IsDone: true, Pauses: []string{"web"}}), "shop has not started again")
	require.ErrorContains(t, obstacles(Move{Pauses: []string{"web"}}), "shop has not moved")
}

func TestANodeWithoutServicesIsNotDrained(t *testing.T) {
	steps := Make(cluster(application("web", "role=other", Service{Nodes: []string{"third"}}))).Steps
	require.False(t, steps[slices.Index(kinds(steps), Remove)].Removal.Drains)
}

func TestTheOnlySurvivorHasToBeUp(t *testing.T) {
	_, err := ChooseSuccessor([]Survivor{{Node: registry.Node{Name: "new"}, IsDown: true}}, "old", "new", "")
	require.ErrorContains(t, err, "new is down")
}

func TestNothingWaitsForAGroupThatTheOwnerHasRemoved(t *testing.T) {
	require.NoError(t, Report{}.Obstacle(Step{Needs: []string{"removed"}, NeedsProxy: true}))
}

func TestAGroupThatIsAwayHasNoJobs(t *testing.T) {
	require.True(t, Report{{Name: "away"}}.Skips(Step{Action: FindDueJobs, Group: "away"}))
}

func TestABatchMayBeFull(t *testing.T) {
	half := savedcluster.Entry{Key: []byte("k"), Value: make([]byte, 256<<10-1)}
	batches, err := Batches([]savedcluster.Entry{half, half})
	require.NoError(t, err)
	require.Len(t, batches, 1)
}
