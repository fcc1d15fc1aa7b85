package execute_test

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// secondDisk is a directory of the node that is a mount point.
const secondDisk = "/srv/db"

// bootWithoutDisk boots a node whose second disk comes late.
func (o *operator) bootWithoutDisk() {
	isOnDisk := func(b *box) bool { return b.location() == secondDisk && b.runs() }
	if !slices.ContainsFunc(o.boxes, isOnDisk) || o.isMigrating() {
		return
	}
	o.note("missing disk")
	for _, b := range o.boxes {
		o.exit(b, 255)
	}
	o.fallsThrough = "/"
	for range 2 {
		err := o.converge(context.Background(), spec.Boot)
		o.check(err != nil, "a boot does not report the missing disk")
	}
	o.tryToStart()
	o.fallsThrough, o.hasBlankDisk = "", true
	o.check(o.converge(context.Background(), spec.Boot) != nil, "a boot does not report the blank disk")
	o.tryToStart()
	o.hasBlankDisk = false
	o.checkRuns("the disk has come back", o.converge(context.Background(), spec.Boot))
}

// stopAndStart stops a service, which has to keep its containers through whatever else would start them.
func (o *operator) stopAndStart() {
	d := o.assigned.file[pick(o, db, app, web)]
	if d.name != "" && !o.isMigrating() && o.difference(o.assigned.file, false) == "" {
		o.stopAndStartService(d)
	}
}

func (o *operator) stopAndStartService(d definition) {
	o.note("stop", d.name)
	o.revisions++
	stopped, started := o.request(o.assigned, spec.Trial, o.assigned.file), o.request(o.assigned, spec.Trial, o.assigned.file)
	stopped.Document = strconv.Itoa(o.revisions)
	for i, s := range stopped.Services {
		s.Changed, s.Consent = s.Name == d.name, project.Consent{}
		started.Services[i] = s
		if s.Changed {
			definition := *s.Service
			definition.Definition = project.Definition{}
			s.Service, s.Replicas = new(definition.Stop()), 0
		}
		stopped.Services[i] = s
	}
	before := o.of(d.name)
	err := cmp.Or(o.preview(stopped).Refusal(), o.try(context.Background(), stopped))
	o.check(err == nil, "a stop has failed: %v", err)
	stopped.Purpose = pick(o, spec.Boot, spec.Repair)
	_, _ = o.executor().Converge(context.Background(), stopped) // another service may need it
	err = o.carryOut(context.Background(), stopped, func(f *state.Facts) (decide.Plan, error) {
		return decide.Restart(f, project.Restart{Containers: []string{before[0].Name}})
	})
	o.check(err == nil && !slices.ContainsFunc(o.of(d.name), (*box).runs), "%s runs, although it is stopped: %v", d.name, err)
	err = cmp.Or(o.preview(started).Refusal(), o.try(context.Background(), started))
	o.check(slices.Equal(before, o.of(d.name)), "%s has lost the files in its containers", d.name)
	o.checkRuns("a start", err)
}

// failDeploy deploys an edit with --empty-volumes, lets clients write, and reverts it.
func (s story) failDeploy(role int, edit func(*definition)) {
	r, _ := s.next(role, edit)
	r.file[migrate].needs = r.file[db].name
	r.consents[role], s.owed[role] = project.Consent{EmptyVolumes: true, Revision: r.number}, ""
	_ = s.try(s.t.Context(), s.request(r, spec.Trial, s.assigned.file)) // or another node fails
	s.serveClients()
	_, err := s.goBack()
	require.NoError(s.t, err)
}

func TestAServiceIsStoppedAndStartedWithWhatItKeepsOfAFailedRevision(t *testing.T) {
	for name, edit := range map[string]func(*definition){
		"an image":                 func(d *definition) { d.version = 2 },
		"an image with a setting":  func(d *definition) { d.version, d.setting = 2, 2 },
		"a volume":                 func(d *definition) { d.source = "new" },
		"a volume of another name": func(d *definition) { d.name, d.source = "store", "new" },
		"another name":             func(d *definition) { d.name = "store" },
	} {
		for _, source := range []string{anonymous, "data"} {
			t.Run(name+" after "+source, func(t *testing.T) {
				s := newStoryOn(t, source)
				s.failDeploy(db, edit)
				kept := s.of("db")[0]
				require.NoError(t, s.converge(t.Context(), spec.Boot))
				for _, role := range []int{db, web, db} {
					s.stopAndStartService(s.assigned.file[role])
				}
				require.Same(t, kept, s.of("db")[0])
			})
		}
	}
}

func TestAnImageThatRefusesArrivedDataIsRevertedAlsoAfterARename(t *testing.T) {
	s := newStoryOn(t, anonymous)
	s.serveClients()
	s.mustDeploy(db, func(d *definition) { d.setting = 1 }) // it saves its record
	place := s.of("db")[0].Mounts[0]
	require.NoError(t, s.carryOut(t.Context(), spec.Request{}, func(f *state.Facts) (decide.Plan, error) {
		return decide.Install(f, []state.Arrival{{Service: "db", Place: place, Location: place.Location}}, nil)
	}))
	require.NoError(t, s.carryOut(t.Context(), spec.Request{}, decide.Release))

	r, _ := s.next(db, func(d *definition) { d.name, d.version = "store", strictVersion })
	r.file[migrate].needs, s.asked[db] = "store", strictVersion
	require.ErrorContains(t, s.try(t.Context(), s.request(r, spec.Trial, s.assigned.file)), "has exited")
	_, err := s.goBack()
	require.NoError(t, err)
	require.Empty(t, s.difference(s.assigned.file, true))

	s.mustDeploy(db, func(d *definition) { d.name = "third" }) // two names have had its volume by now
	require.Equal(t, place.Location, s.of("third")[0].location())
}

func TestAStartDoesNotBringBackAnAnonymousVolumeThatWasGivenUp(t *testing.T) {
	s := newStoryOn(t, anonymous)
	s.serveClients()
	r, _ := s.next(db, func(d *definition) { d.source = "new" })
	r.consents[db], s.owed[db] = project.Consent{EmptyVolumes: true, Revision: r.number}, ""
	require.NoError(t, s.try(t.Context(), s.request(r, spec.Trial, s.assigned.file)))
	s.assigned.file = r.file
	s.mustDeploy(db, func(d *definition) { d.source = anonymous })
	s.stopAndStartService(s.assigned.file[db])
	require.Equal(t, "volume:new", s.of("db")[0].location())
}
