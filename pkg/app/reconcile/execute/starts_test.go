package execute_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// newImport returns a story whose application lacks the service app, and the edit that adds it with a first import.
func newImport(t *testing.T, flaw flaw) (story, func(*definition)) {
	s := newStory(t)
	s.mustDeploy(proxy, func(d *definition) { *d = definition{} })
	s.mustDeploy(app, func(d *definition) { *d = definition{} })
	delete(s.record.Data, "app")
	s.owed[app] = ""
	return s, func(d *definition) {
		*d = definition{name: "app", role: app, version: 1, replicas: 1, source: "new", imports: timeout * 3 / 2, flaw: flaw}
	}
}

func TestAnImportOutlastsItsTrialAndTheRetryWaitsForIt(t *testing.T) {
	s, add := newImport(t, sound)
	_, request := s.next(app, add)
	failure := s.try(t.Context(), request)
	require.ErrorContains(t, failure, "service app is unhealthy")
	require.Equal(t, errcode.Cause{Code: errcode.Unhealthy, Service: "app"}, errcode.CauseOf(failure))
	record, err := s.Load()
	require.NoError(t, err)
	require.Equal(t, "[its health check] refused\n", record.Trial.Output["app"])
	importing := s.of("app")[0].start
	_, err = s.goBack()
	require.ErrorContains(t, err, "service app is still migrating or initialising")
	require.Error(t, s.converge(t.Context(), spec.Recreate))
	require.ErrorContains(t, s.restartService("app", false, 0), "'docker stop app-1'")
	require.NoError(t, s.restartService("db", false, 0))

	require.NotContains(t, fmt.Sprint(s.preview(request).Problems), "initialis")
	s.mustDeploy(app, add)
	require.Equal(t, importing, s.of("app")[0].start)
	require.True(t, s.works(s.of("app")[0]))
	require.NoError(t, s.restartService("app", false, 0))
}

func TestAnImportThatEndsAfterItsRevertIsRemovedAndLeavesNoDoubt(t *testing.T) {
	s, add := newImport(t, sound)
	_, request := s.next(app, add)
	require.Error(t, s.try(t.Context(), request))
	_, err := s.goBack()
	require.Error(t, err)
	s.pass(timeout)
	require.NoError(t, s.converge(t.Context(), spec.Boot))
	require.Empty(t, s.of("app"))
	require.NotContains(t, fmt.Sprint(s.preview(request).Problems), "initialis")
}

func TestACorrectionReplacesAServiceThatHangsInItsFirstStartAndWarns(t *testing.T) {
	s, add := newImport(t, sick)
	_, request := s.next(app, add)
	require.Error(t, s.try(t.Context(), request))
	_, err := s.goBack()
	require.Error(t, err)

	correct := func(d *definition) {
		add(d)
		d.flaw = sound
	}
	_, request = s.next(app, correct)
	require.Contains(t, fmt.Sprint(s.preview(request).Problems), "which this change cuts short, so its data may be half initialised")
	s.mustDeploy(app, correct)
}

func TestTheRetryOfAFirstStartThatHasFailedWarns(t *testing.T) {
	s, add := newImport(t, crashes)
	_, request := s.next(app, add)
	require.Error(t, s.try(t.Context(), request))
	notes, err := s.goBack()
	require.NoError(t, err)
	const doubt = "service app has not been seen to finish its first start, so its data may be half initialised; to start afresh"
	require.Contains(t, fmt.Sprint(notes), doubt)
	require.Contains(t, fmt.Sprint(s.preview(request).Problems), doubt)
	require.NoError(t, s.preview(request).Refusal())
}

func TestAFirstStartOnANewVolumeIsProtectedButDoesNotHoldUpTheRevertForever(t *testing.T) {
	s := newStory(t)
	s.mustDeploy(proxy, func(d *definition) { *d = definition{} })
	_, request := s.next(app, func(d *definition) { d.source, d.imports, d.flaw = "new", conversion, sick })
	request.Services[app].Consent, s.owed[app] = project.Consent{EmptyVolumes: true, Revision: s.revisions}, ""
	s.meanwhile = func() {
		if s.of("app")[0].location() == "volume:new" {
			s.meanwhile = nil
			require.ErrorContains(t, s.restartService("app", false, 0), "still migrating or initialising")
		}
	}
	require.Error(t, s.try(t.Context(), request))
	require.Nil(t, s.meanwhile)
	notes, err := s.goBack()
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(notes), "its data may be half initialised")
	require.True(t, s.works(s.of("app")[0]))
}

func TestACrashDuringADeployIsReportedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		role int
		edit func(*definition)
		want string
	}{
		"a client":     {web, func(d *definition) { d.setting = 1 }, ""},
		"a conversion": {db, func(d *definition) { d.version = 2 }, "; its data may be half converted; if so, restore a backup with 'appctl restore -p shop db'"},
		"an import":    {app, nil, "; its data may be half initialised; to start afresh, give its volume another name or path, and run 'appctl deploy -p shop --empty-volumes app'"},
	} {
		s, add := newImport(t, stumbles)
		edit := add
		if c.edit != nil {
			edit = func(d *definition) {
				c.edit(d)
				d.flaw = stumbles
			}
		}
		s.mustDeploy(c.role, edit)
		service, request := s.assigned.file[c.role].name, s.request(s.assigned, spec.Repair, file{})
		require.NoError(t, s.converge(t.Context(), spec.Repair))
		notes, err := s.executor().ReportCrashes(t.Context(), request)
		require.NoError(t, err)
		require.Equal(t, []string{"service " + service + " has exited with code 3 during the deploy, and was restarted" + c.want, "  " + service + " | no such role"}, notes, name)
		notes, err = s.executor().ReportCrashes(t.Context(), request)
		require.NoError(t, err)
		require.Empty(t, notes, name)

		s.mustDeploy(web, func(d *definition) { d.setting, d.flaw = 2, sound })
		notes, err = s.executor().ReportCrashes(t.Context(), s.request(s.assigned, spec.Repair, file{}))
		require.NoError(t, err)
		require.Empty(t, notes, "%s: the crash was before this deploy", name)
	}
}

func TestARenamedServiceThatHangsDoesNotKeepItsPredecessorFromComingBack(t *testing.T) {
	for name, edit := range map[string]func(*definition){
		"on what that saves as it stops": func(*definition) {},
		"in its import":                  func(d *definition) { d.source, d.imports = "new", conversion },
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.failDeploy(db, func(d *definition) {
				d.name, d.flaw = "store", sick
				edit(d)
			})
			require.Empty(t, s.difference(s.assigned.file, false))
		})
	}
}

func TestAFirstStartOnAnotherVolumeCastsNoDoubtOnTheEarlierData(t *testing.T) {
	s := newStory(t)
	r, _ := s.next(db, func(d *definition) { d.source, d.flaw = "new", crashes })
	r.consents[db], s.owed[db] = project.Consent{EmptyVolumes: true, Revision: r.number}, ""
	require.Error(t, s.try(t.Context(), s.request(r, spec.Trial, s.assigned.file)))
	_, err := s.goBack()
	require.NoError(t, err)
	require.Equal(t, "volume:data", s.of("db")[0].location())
	s.exit(s.of("db")[0], 137)
	_, request := s.next(db, func(d *definition) { d.setting = 1 })
	require.NotContains(t, fmt.Sprint(s.preview(request).Problems), "initialis")
}
