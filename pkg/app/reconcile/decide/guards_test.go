package decide

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOfTwoGroupsThatPlanAtOnceOneSeesTheOther(t *testing.T) {
	for _, replicas := range []int{0, 1} {
		f := trialOf(service("db", "/data=orders"))
		f.Services[0].Replicas = replicas
		p := planOf(t, f)
		u := p.Updates[0]
		require.True(t, u.Confirms)
		f.Record = p.Record
		require.NoError(t, Confirm(f, u.Service, u.Claims...))
		f.Neighbours["other"] = state.Neighbour{Services: []string{"db"}, Record: p.Record}
		require.ErrorContains(t, Confirm(f, u.Service, u.Claims...), "--share-data db")
		require.NoError(t, planOf(t, f).Refusal(), "a service that has the claim needs no container for its next change")

		deleted := trialOf()
		deleted.Record = p.Record
		f.Record = planOf(t, deleted).Record
		require.ErrorContains(t, planOf(t, f).Refusal(), "--share-data db")
		f.Neighbours["other"] = state.Neighbour{Services: []string{"db"}, Record: f.Record}
		require.NoError(t, planOf(t, f).Refusal())
	}
}

func upgraded(s spec.Service) spec.Service {
	s.Image = spec.Image{Name: "app:2", ID: "2"}
	return s
}

func TestAnIrreversibleStepMustHaveBeenShown(t *testing.T) {
	for mount, isRefused := range map[string]bool{"/data=v": true, "/data=v:ro": false} {
		f := trialOf(upgraded(service("db", mount)))
		runs(f, service("db", mount))
		require.NoError(t, planOf(t, f).Refusal())
		f.Services[0].Limits.MustBeReversible = true
		require.Equal(t, isRefused, planOf(t, f).Refusal() != nil, mount)
	}
}

func TestTheOldFileDuringAnUpgradeAsksForNoDowngrade(t *testing.T) {
	f := trialOf(service("db", "/data=v"))
	runs(f, f.Services[0])
	f.Containers = nil
	runs(f, upgraded(f.Services[0]))
	require.NoError(t, planOf(t, f).Refusal(), "after the upgrade is done, the file asks for it")
	f.Services[0].Limits.IsReturning = true
	require.ErrorContains(t, planOf(t, f).Refusal(), "--downgrade db")
	f.Services[0].Consent = project.Consent{Downgrade: true, Revision: 1}
	require.NoError(t, planOf(t, f).Refusal())
}

func TestARenamedGroupKeepsItsKeptImageAndTheDataOfItsJobs(t *testing.T) {
	f := trialOf(service("db", "/data=shop_v"), service("job", "/dumps=shop_dumps", "/new=shop_new"))
	f.Services[1].Replicas = 0
	for i := range f.Services {
		f.Services[i].Consent = project.Consent{Adopt: "old", Revision: 1}
	}
	f.Volumes = map[string]state.Volume{"old_dumps": {Project: "old"}}
	f.Donor.Runs["db"] = state.Run{KeepsImage: true, Images: []spec.Image{f.Services[0].Image}}
	f.Donor.Note(state.Containers{containerOf(f, "old", upgraded(service("db", "/data=old_v")))})
	p := planOf(t, f)
	require.ErrorContains(t, p.Refusal(), "--downgrade db")
	require.Equal(t, "[the volume old_dumps]", fmt.Sprint(p.Services[1].Redirected))
}

func TestADonorReturnsOnlyToItsOwnData(t *testing.T) {
	old := service("db", "/data=v")
	for _, c := range []struct {
		why       string
		successor spec.Service
		stamp     string
		age       time.Duration
		purpose   spec.Purpose
		returns   bool
	}{
		{"the same image has written", old, "changed", donorPatience, spec.Revert, true},
		{"another has refused the data", upgraded(old), "same", 0, spec.Boot, true},
		{"another has converted it", upgraded(old), "changed", 0, spec.Revert, false},
		{"the service has moved away later", old, "same", 24 * time.Hour, spec.Revert, false},
		{"the group is deleted", old, "same", 0, spec.Trial, false},
	} {
		f := trialOf()
		f.Purpose, f.Now, f.Stamps = c.purpose, time.Time{}.Add(c.age), map[string]string{"volume:v": c.stamp}
		f.Record.Trial.Donors = []state.Donor{{Service: "db", Image: old.Image}}
		f.Containers = state.Containers{containerOf(f, "shop", c.successor)}
		f.Record.NoteStart(f.Containers, state.Start{Stamps: map[string]string{"volume:v": "same"}})
		f.Record.Writers["volume:v"] = append(f.Record.Writers["volume:v"], state.History{Service: "worker"})
		require.NotContains(t, planOf(t, f).Prepare, Reinstate{f.Record.Trial.Donors[0]}, "its successor still runs")
		require.True(t, planOf(t, f).IsProvisional || !c.returns)
		f.Containers[0].IsActive = false
		operations := planOf(t, f).Prepare
		_, returns := operations[len(operations)-1].(Reinstate)
		require.Equal(t, c.returns, returns, c.why)
		if c.purpose == spec.Revert && c.age <= donorPatience {
			require.Equal(t, c.returns, len(planOf(t, f).Notes) == 0, c.why)
			f.Written = nil
			require.Contains(t, planOf(t, f).Prepare, Reinstate{f.Record.Trial.Donors[0]}, "there is nothing to convert")
		}
		f.Services = []spec.Service{old}
		require.NotContains(t, planOf(t, f).Prepare, Reinstate{f.Record.Trial.Donors[0]}, "its successor stays")
	}
}

func TestWhatWorkedBeforeAPartialTurnCountsInTheLast(t *testing.T) {
	f := trialOf(service("web"))
	f.Partial, f.Services[0].Changed = true, false
	runs(f, f.Services[0])
	f.Record = planOf(t, f).Record
	f.Partial, f.Containers = false, nil
	require.Equal(t, []string{"web"}, planOf(t, f).Record.Trial.Healthy)
}

// The failed revision has renamed the service too, and its revert has not got as far as starting the old name.
func TestAnotherNameAsksForNoDowngrade(t *testing.T) {
	for _, name := range []string{"db", "store", "third"} {
		f := trialOf(service("db", "/data=v"))
		runs(f, f.Services[0])
		f.Record.Runs["db"] = state.Run{Images: f.Record.Runs["db"].Images, HasLeft: true}
		f.Containers = nil
		runs(f, upgraded(service("store", "/data=v"))).IsActive = false
		f.Purpose = spec.Revert
		f.Record = planOf(t, f).Record
		f.Purpose, f.Services = spec.Trial, []spec.Service{service(name, "/data=v")}
		require.ErrorContains(t, planOf(t, f).Refusal(), "--downgrade "+name)
	}
}

func TestAnotherNameAndImageOnRestoredDataCannotBeUndone(t *testing.T) {
	f := trialOf(upgraded(service("store", "/data=v")))
	place := runs(f, service("db", "/data=v")).Mounts[0]
	f.Containers = nil
	f.Record.NoteArrival(state.Arrival{Service: "db", Place: place, Location: place.Location})
	require.NotEmpty(t, planOf(t, f).Updates[0].Step.Irreversible)
}

func TestAFailedDowngradeReturnsToTheImageThatWroteTheData(t *testing.T) {
	old := service("db", "/data=v")
	f := trialOf(old)
	f.Stamps, f.Services[0].Consent = map[string]string{"volume:v": "same"}, project.Consent{Downgrade: true, Revision: 1}
	runs(f, upgraded(old))
	f.Record = planOf(t, f).Record
	f.Containers = state.Containers{containerOf(f, "shop", old)}
	f.Record.NoteStart(f.Containers, state.Start{Stamps: f.Stamps, IsOnTrial: true})
	f.Record.NoteWorking("db") // it has no health check
	f.Containers[0].IsActive, f.Containers[0].Condition = false, condition.Exited
	f.Purpose, f.Document = spec.Revert, "old"
	require.True(t, f.NeedsStamp("volume:v"))
	require.Equal(t, upgraded(old).Image, planOf(t, f).Services[0].Image)
}

func TestOnlyAnotherImageThanTheOneInEffectIsAskedFor(t *testing.T) {
	for _, c := range []struct {
		name, image string
		isSettled   bool
	}{{"db", "app:1", true}, {"db", "app:2", false}, {"gone", "app:1", true}, {"gone", "app:2", false}, {"web", "app:1", false}} {
		f := trialOf(service("db"), service("web"))
		f.Record.Settled[c.name] = state.Definition{Image: spec.Image{Name: c.image}}
		require.Equal(t, c.isSettled, newPlanner(f).upgrades.isSettled(f.Services[0]), c)
	}
}

func TestAPlaceIsTheSameByItsPathOrByItsVolume(t *testing.T) {
	for _, theirs := range []spec.MountedPlace{{Location: "volume:v", Path: "volume:v"}, {Location: "/volumes/v", Path: "/volumes/v"}} {
		f := trialOf(service("db", "/data=v"))
		f.Services[0].Mounts[0].Path = "/volumes/v"
		f.Others = state.Containers{{IsActive: true, Project: "other", Mounts: []spec.MountedPlace{theirs}}}
		require.ErrorContains(t, planOf(t, f).Refusal(), "--share-data db")
	}
}

func TestATypoInATargetStartsNoServiceEmpty(t *testing.T) {
	old := service("db", "/postgresql=v")
	f := trialOf(service("db", "/postgres=v"))
	f.Definitions, f.Record.Runs["db"] = map[string]spec.Service{"old": old}, state.Run{DefinitionID: "old"}
	runs(f, old)
	require.ErrorContains(t, planOf(t, f).Refusal(), "correct the path")
	told, configured := f.Services[0], f.Services[0]
	told.NamedTargets, configured.Settings = []string{"/postgres"}, "another file"
	for _, s := range []spec.Service{told, configured, upgraded(f.Services[0])} {
		f.Services[0] = s
		require.NoError(t, planOf(t, f).Refusal())
		require.Contains(t, fmt.Sprint(planOf(t, f).Problems), "at /postgres instead of /postgresql")
		require.True(t, planOf(t, f).Problems[0].IsRisk)
	}
	f.Services[0].Consent = project.Consent{EmptyVolumes: true, Revision: 1}
	require.Empty(t, planOf(t, f).Problems)
}

// A container of `docker compose up` names its image without a digest, and a pruned image has no ID.
func TestAnAdoptedImageIsKnownAfterAPrune(t *testing.T) {
	db := service("db", "/data=v")
	f := trialOf(db)
	runs(f, db)
	f.Containers, db.Image.Name = nil, "app:1@digest"
	runs(f, db)
	f.Containers, f.Services[0].Image = nil, spec.Image{Name: db.Image.Name}
	f.Record.NoteSettled(f.Request)
	require.NoError(t, planOf(t, f).Refusal())
}

func TestOneProgramDoesNotRunTwiceOnItsDataUnasked(t *testing.T) {
	db := service("db", "/data=v")
	db.Data = []string{"v"}
	scaled, twin, worker := db, service("copy", "/data=v"), service("worker", "/data=v")
	scaled.Replicas, worker.Command = 2, "work"
	require.Contains(t, fmt.Sprint(planOf(t, trialOf(scaled)).Problems), "has 2 containers that write")
	require.True(t, planOf(t, trialOf(scaled)).Problems[0].IsRisk)
	for want, services := range map[string][]spec.Service{"--share-data db": {scaled}, "--share-data copy": {twin, db}, "<nil>": {worker, db}} {
		f := trialOf(services...)
		runs(f, db)
		require.Contains(t, fmt.Sprint(planOf(t, f).Refusal()), want)
		f.Services[0].Consent = project.Consent{ShareData: true, Revision: 1}
		require.Empty(t, planOf(t, f).Problems)
	}
}

func TestAnUpgradeThatNeverStartedIsShownAgain(t *testing.T) {
	f := trialOf(upgraded(service("db", "/data=v")))
	runs(f, service("db", "/data=v"))
	f.Containers, f.Stamps = nil, map[string]string{"volume:v": "same"}
	f.Record.NoteStart(state.Containers{containerOf(f, "shop", f.Services[0])}, state.Start{Stamps: f.Stamps, IsOnTrial: true})
	require.NotEmpty(t, planOf(t, f).Updates[0].Step.Irreversible)
	f.Stamps["volume:v"] = "converted"
	require.Empty(t, planOf(t, f).Updates[0].Step.Irreversible)
}

// At the VOLUME of its image, a container inherits the volume that the file has moved elsewhere.
func TestATypoInATargetCanBeCorrected(t *testing.T) {
	old := service("db", "/data=v", "/typo=v")
	f := trialOf(service("db", "/data=v"))
	f.Definitions, f.Record.Runs["db"] = map[string]spec.Service{"old": old}, state.Run{DefinitionID: "old"}
	runs(f, old)
	require.Empty(t, planOf(t, f).Problems)
}
