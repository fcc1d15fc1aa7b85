package decide

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// restoreOf returns the facts for revision 2, which brings data to a service that has run with another definition.
func restoreOf(present, next spec.Service) *state.Facts {
	next.Consent = project.Consent{Arriving: true, Revision: 2}
	f := trialOf(next)
	runs(f, present)
	run := f.Record.Runs[present.Name]
	run.DefinitionID = "present"
	f.Record.Runs[present.Name] = run
	return f
}

// arrive does what a swap does, for the mount with an index.
func arrive(f *state.Facts, index int) {
	s := f.Services[0]
	place := s.Mounts[index].MountedPlace
	f.Containers, f.Written[place.Location] = nil, true
	f.Record.NoteArrival(state.Arrival{Service: s.Name, Place: place, Location: place.Location, Revision: 2})
}

func TestOnlyThePlacesThatArriveMayBeLeft(t *testing.T) {
	for _, isPreview := range []bool{true, false} {
		for mounts, isRefused := range map[[2]string]bool{
			{"/data=new", "/uploads=files"}: false,
			{"/data=new", "/other=files"}:   false,
			{"/data=old", "/uploads=more"}:  true,
		} {
			next := service("db", "/data=old", "/uploads=files")
			if isRefused && isPreview { // which expects data for each mount
				next.Mounts = next.Mounts[:1]
			}
			f := restoreOf(service("db", mounts[0], mounts[1]), next)
			f.Preview = isPreview
			if !isPreview {
				arrive(f, 0)
			}
			p := planOf(t, f)
			require.Equal(t, isRefused, p.Refusal() != nil, "%v %v: %v", isPreview, mounts, p.Problems)
			f.Services[0].Consent.EmptyVolumes = true
			require.NoError(t, planOf(t, f).Refusal())
		}
	}
}

func TestAnEarlierImageStartsOnlyOnThePlacesThatArrive(t *testing.T) {
	old := service("db", "/data=v", "/more=w")
	old.Limits.IsReturning = true
	f := restoreOf(old, old)
	f.Containers = nil
	runs(f, upgraded(old))
	f.Preview = true
	require.NoError(t, planOf(t, f).Refusal())

	f.Preview = false
	arrive(f, 0)
	require.ErrorContains(t, planOf(t, f).Refusal(), "has written to the volume w")
	arrive(f, 1)
	require.NoError(t, planOf(t, f).Refusal())
}

func TestALostVolumeIsMadeUpForOnlyByItsOwnData(t *testing.T) {
	s := service("db", "/data=v", "/more=w")
	f := restoreOf(s, s)
	f.Containers = nil
	clear(f.Written)
	f.Record.NoteDeleted(nil)
	f.Preview = true
	require.NoError(t, planOf(t, f).Refusal())

	f.Preview = false
	arrive(f, 0)
	require.ErrorContains(t, planOf(t, f).Refusal(), "has lost the volume w")
	f.Services[0].Consent.EmptyVolumes = true
	require.NoError(t, planOf(t, f).Refusal())

	clear(f.Written)
	f.Record.NoteDeleted(nil)
	require.ErrorContains(t, planOf(t, f).Refusal(), "has lost the volume v", "it was deleted after its data had come")
}

func TestOnlyFilesThatArriveAreInNoConflict(t *testing.T) {
	s := service("db", "/data=/files/project/data", "/conf=/files/project/conf")
	s.Definition = project.Definition{"volumes": []byte(`[{"source": "./files/project/data", "target": "/data"}, {"source": "./files/project/conf", "target": "/conf"}]`)}
	f := restoreOf(s, s)
	for _, source := range []string{"project/data", "project/conf"} {
		f.Files = append(f.Files, state.FileMount{Source: source, Services: []string{"db"}, Changed: []string{source + "/file"}, IsWritten: true, IsKnown: true})
	}
	arrive(f, 0)
	require.Equal(t, map[string]state.Treatment{"project/data": state.Receive, "project/conf": state.Leave}, Treatments(f))
	require.ErrorContains(t, planOf(t, f).Refusal(), "has written to ./conf")

	f.Record.Arrived = state.Arrived{}
	require.NoError(t, planOf(t, f).Refusal(), "release 0.6.0 has not recorded which places it has received")
}

func TestAServiceThatMovesBackDoesNotNeedWhatItLeftHere(t *testing.T) {
	f := restoreOf(service("db", "/first=stale"), service("db", "/data=v"))
	f.Containers, f.Preview = nil, true
	require.Error(t, planOf(t, f).Refusal(), "it is only stopped")
	f.Record.Runs["db"] = state.Run{HasLeft: true}
	p := planOf(t, f)
	require.NoError(t, p.Refusal())
	require.Contains(t, fmt.Sprint(p.Problems), "does not use the volume stale")
	require.Empty(t, p.Steps[0].Step.Leaves)
}

func TestAServiceLeavesItsNodeWithItsDataOrWithAConsent(t *testing.T) {
	for consent, left := range map[project.Consent]int{{}: 1, {EmptyVolumes: true}: 1, {Arriving: true}: 0} {
		f := trialOf()
		runs(f, service("db", "/data=v"))
		f.Preview, f.Leaving = true, map[string]project.Consent{"db": consent}
		p := planOf(t, f)
		require.Equal(t, consent == project.Consent{}, p.Refusal() != nil)
		require.Len(t, p.Steps[0].Step.Leaves, left)
	}
}

func TestAStepNamesTheDataThatStaysAndThatIsLeft(t *testing.T) {
	f := trialOf(service("db", "/data=v", "/new=/srv/new"))
	runs(f, service("db", "/data=v", "/cache=cache", "/empty=empty"))
	f.Preview, f.Written["volume:empty"], f.Services[0].Consent.EmptyVolumes = true, false, true
	p := planOf(t, f)
	require.Empty(t, p.Problems)
	require.Equal(t, []project.Data{{Name: "the volume v", Target: "/data", Written: true}, {Name: "/srv/new", Target: "/new"}}, p.Steps[0].Step.Data)
	require.Equal(t, []project.Data{{Name: "the volume cache", Target: "/cache", Written: true}}, p.Steps[0].Step.Leaves)

	f.Services = []spec.Service{service("store", "/data=v")}
	require.Equal(t, p.Steps[0].Step.Leaves, planOf(t, f).Steps[0].Step.Leaves, "its successor has the other volume")
}

func TestAnOverrideWithoutEffectIsWarnedOf(t *testing.T) {
	for _, o := range overrides() {
		s := service("db", "/data=v")
		f := trialOf(s)
		runs(f, s)
		f.Preview = true
		*o.of(&f.Services[0].Consent) = true
		p := planOf(t, f)
		require.NoError(t, p.Refusal())
		require.Contains(t, fmt.Sprint(p.Problems), o.option+", which has no effect")
		require.Equal(t, f.Record.Data["db"].Places, p.Record.Data["db"].Places, "the data stays the service's")
	}
}

func TestAnArrivalReplacesWhatAnAnonymousTargetHad(t *testing.T) {
	for mounts, isRefused := range map[string]bool{"/var=": false, "/elsewhere=": true} {
		f := restoreOf(service("db", "/var/data=v"), service("db", mounts))
		f.Preview = true
		require.Equal(t, isRefused, planOf(t, f).Refusal() != nil, mounts)
		f.Services[0].Consent = project.Consent{}
		require.Error(t, planOf(t, f).Refusal(), mounts)
	}
}

func TestTheUndoOfARestoreMayLeaveWhatThatHasBrought(t *testing.T) {
	f := restoreOf(service("db", "/old=restored"), service("db", "/new=earlier"))
	f.Preview = true
	require.Error(t, planOf(t, f).Refusal())
	f.Record.Restores["db"] = state.Restore{Phase: state.Kept, Exchanges: []state.Exchange{{Arrival: state.Arrival{Location: "volume:restored"}}}}
	require.NoError(t, planOf(t, f).Refusal())
}

func TestARestoreCreatesThePlacesThatItFills(t *testing.T) {
	for want, lack := range map[string]func(*spec.Service){
		"mounts /srv/db, which must exist": func(s *spec.Service) { s.Mounts = []spec.Mount{mountOf("/data=/srv/db")} },
		"needs the external volume v":      func(s *spec.Service) { s.Volumes = []spec.Resource{{Name: "v", External: true}} },
		"has the volume v in /srv/db": func(s *spec.Service) {
			s.Volumes = []spec.Resource{{Name: "v", Options: map[string]string{"type": "none", "o": "bind", "device": "/srv/db"}}}
		},
	} {
		refusal := func(isArriving, isPreview bool) error {
			s := service("db", "/data=v")
			s.Consent = project.Consent{Arriving: isArriving, Revision: 1}
			lack(&s)
			f := trialOf(s)
			f.Preview, f.Paths = isPreview, map[string]state.Path{"/srv/db": {Resolved: "/srv/db", CanCreate: true}}
			return planOf(t, f).Refusal()
		}
		require.NoError(t, refusal(true, true), want)
		require.ErrorContains(t, refusal(false, true), want)
		require.ErrorContains(t, refusal(true, false), want, "the snapshot has lacked it")
	}
}
