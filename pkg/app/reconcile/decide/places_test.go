package decide

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// withAnonymousVolume returns a container of a service whose only mount is an anonymous volume.
func withAnonymousVolume(f *state.Facts, name, digit string) *state.Container {
	return runs(f, service(name, "/data="+strings.Repeat(digit, 64)))
}

func TestARenamedServiceKeepsItsAnonymousVolume(t *testing.T) {
	f := trialOf(service("store", "/data="))
	volume := withAnonymousVolume(f, "db", "a").Mounts[0].Volume
	f.Services[0].Mounts = append(f.Services[0].Mounts, mountOf("/queue="))
	runs(f, service("queue", "/queue="+strings.Repeat("c", 64)))
	p := planOf(t, f)
	require.NoError(t, p.Refusal())
	require.Contains(t, fmt.Sprint(p.Problems), "at /data from service db")
	require.Equal(t, volume, p.Updates[0].Inherit["1"][0].Source)

	f.Record, f.Containers = p.Record, nil
	withAnonymousVolume(f, "store", "a")
	f.Document, f.Services = "both", append(f.Services, service("db", "/data="))
	p = planOf(t, f)
	require.NoError(t, p.Refusal())
	require.Equal(t, volume, p.Updates[0].Inherit["1"][0].Source)
	require.Empty(t, p.Updates[1].Inherit["1"], "two databases would write to it")
}

func TestWhoGetsNoAnonymousVolumeOfAnother(t *testing.T) {
	for name, change := range map[string]func(*state.Facts){
		"another program":       func(f *state.Facts) { f.Services[0].Image.Name = "other:1" },
		"one with a new volume": func(f *state.Facts) { f.Services[0].Mounts[0] = mountOf("/data=new") },
		"after a named volume":  func(f *state.Facts) { f.Containers = nil; runs(f, service("db", "/data=named")) },
		"the second of two":     func(f *state.Facts) { f.Services = append(f.Services, service("twin", "/data=")) },
		"the successor of two":  func(f *state.Facts) { withAnonymousVolume(f, "twin", "b") },
	} {
		f := trialOf(service("store", "/data="))
		withAnonymousVolume(f, "db", "a")
		change(f)
		p := planOf(t, f)
		require.ErrorContains(t, p.Refusal(), "would start without what service db wrote", name)
		require.Equal(t, len(f.Services) > 1, strings.Contains(fmt.Sprint(p.Problems), "takes over"), name)
	}
	f := trialOf(service("store", "/data="))
	withAnonymousVolume(f, "db", "a")
	f.Services[0].Consent = project.Consent{EmptyVolumes: true, Revision: 2}
	require.Empty(t, planOf(t, f).Updates[0].Inherit["1"])
}

func TestAStoppedServiceKeepsItsContainers(t *testing.T) {
	db := service("db", "/data=v")
	stopped := db
	stopped.Service, stopped.Replicas = new(db.Stop()), 0
	f := trialOf(stopped)
	c := runs(f, db)
	p := planOf(t, f)
	require.Equal(t, []Operation{Define{}, Stop{state.Containers{c}}}, p.Prepare)
	require.Empty(t, p.Updates)
	require.True(t, p.Steps[0].Step.Downtime)

	c.IsActive, f.Purpose = false, spec.Boot
	require.Empty(t, planOf(t, f).Updates)

	c.HasLock, f.Purpose = true, spec.Trial
	require.Equal(t, state.Containers{c}, planOf(t, f).Updates[0].Remove, "its unit could start it")
}

func TestThePlanWarnsOfDataInAContainer(t *testing.T) {
	f := trialOf(service("db", "/dta=v"))
	c := runs(f, f.Services[0])
	f.Strays = map[string]state.Stray{"db": {Place: c.Mounts[0], Bytes: 40 << 20}}
	require.Contains(t, fmt.Sprint(planOf(t, f).Problems), "to its container, and nothing to the volume v at /dta")
}

func TestAServiceThatHasLostItsDiskCanBeStoppedAndNotStarted(t *testing.T) {
	db, web := service("db", "/data=/srv/disk/db"), service("web")
	db.Digest, web.Digest = "db", "web"
	f := trialOf(db, web)
	f.Record.NoteSettled(f.Request)
	f.Record.Data["db"] = state.Data{File: datarecord.File{Disks: map[string]string{"/srv/disk/db": "/srv/disk"}}} // as an earlier release has it
	f.Disks, f.Preview = mounted("/srv/disk/db", "/"), true
	f.Services[0].Changed = false
	require.ErrorContains(t, planOf(t, f).Refusal(), "has lost /srv/disk/db")

	f.Services[1].Service, f.Services[1].Replicas = new(web.Stop()), 0
	require.NoError(t, planOf(t, f).Refusal(), "it is not in the way of another's stop")
	f.Services[0].Service, f.Services[0].Replicas, f.Services[0].Changed = new(db.Stop()), 0, true
	require.NoError(t, planOf(t, f).Refusal())
	require.Empty(t, planOf(t, f).Updates[0].Obstacle)

	f.Record.NoteSettled(f.Request)
	f.Services[0] = db
	require.ErrorContains(t, planOf(t, f).Refusal(), "has lost /srv/disk/db")
}

func TestOnlyAnotherNumberOfContainersKeepsWhatAFailedRevisionHasLeft(t *testing.T) {
	for name, change := range map[string]func(*spec.Service){
		"":                   func(*spec.Service) {},
		"the same number":    func(s *spec.Service) { s.Replicas = 0 },
		"another definition": func(s *spec.Service) { s.Digest = "next" },
		"another image":      func(s *spec.Service) { s.Image.Name = "app:2" },
		"an override":        func(s *spec.Service) { s.Consent = project.Consent{KeepFiles: true, Revision: 2} },
	} {
		f := trialOf(service("db", "/data=old"))
		f.Services[0].Digest, f.Services[0].Replicas = "settled", 0
		f.Record.NoteSettled(f.Request)
		runs(f, service("db", "/data=kept")).IsActive = false
		f.Services[0].Replicas = 1
		change(&f.Services[0])
		require.Equal(t, name != "", planOf(t, f).Refusal() != nil, name)
	}
}
