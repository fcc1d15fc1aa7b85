package decide

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestDataIsReplacedOnlyBetweenItsJournalAndTheEndOfItsHold(t *testing.T) {
	f := trialOf()
	db := runs(f, service("db", "/data=v"))
	runs(f, service("web"))
	f.Journal.Staging = []string{"staging"}
	whole := state.OperationJournal{Staging: f.Journal.Staging, Swaps: []state.Swap{{Staged: "staged"}}, Arrivals: []state.Arrival{{Service: "job", Place: db.Mounts[0]}}}
	hold := project.Hold{Services: []string{"job", "db"}}
	eviction := []Operation{SetHold{hold}, Remove{state.Containers{db}}}
	end := []Operation{Swap{whole}, Resume{}, SetJournal{f.Journal}, SetHold{}}
	p, err := Install(f, whole.Arrivals, whole.Swaps)
	require.NoError(t, err)
	require.Equal(t, slices.Concat([]Operation{SetJournal{f.Journal}}, eviction, []Operation{SetJournal{whole}}, end), p.Prepare)

	f.Journal, f.Hold = whole, hold // after a crash
	for isStaged, want := range map[bool][]Operation{true: slices.Concat(eviction, end), false: end} {
		f.Paths = map[string]state.Path{"staged": {Exists: isStaged}}
		p, err = Release(f)
		require.NoError(t, err)
		require.Equal(t, want, p.Prepare)
	}
}

func TestAReleaseStartsTheContainersThatAreLeftOnce(t *testing.T) {
	f := trialOf()
	db := runs(f, service("db", "/data=v"))
	f.Journal.Stopped = []string{"pruned", db.ID}
	p, err := Release(f)
	require.NoError(t, err)
	require.Equal(t, []Operation{Swap{f.Journal}, Resume{f.Containers}, SetJournal{}, SetHold{}}, p.Prepare)
}

func TestAJobDoesNotSucceedADatabaseThatLeavesItsNode(t *testing.T) {
	for replicas, isRefused := range []bool{false, true} {
		f := trialOf(service("report", "/data=w"))
		runs(f, service("db", "/data=v"))
		f.Services[0].Replicas, f.Services[0].Mounts[0].Kind = replicas, spec.Inherited
		require.Equal(t, isRefused, planOf(t, f).Refusal() != nil)
	}
}

func TestAMountPointIsAlsoKeptFromWritersThatDoNotRun(t *testing.T) {
	f := trialOf(service("job", "/data=v"), service("web"))
	p, err := Vacate(f, []spec.MountedPlace{f.Services[0].Mounts[0].MountedPlace})
	require.NoError(t, err)
	require.Contains(t, p.Prepare, SetHold{project.Hold{Services: []string{"job"}}})
}
