package plan

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func (s Service) inheriting(b project.Backup) Service {
	b.IsInherited = true
	s.Inherited = &b
	return s
}

func (s Service) dumped() Service {
	s.Service = projecttest.WithBackup(s.Service, project.Backup{Repository: "/backups", Dump: []string{"dump"}})
	return s
}

func textOf(p Plan) string {
	var lines []string
	for _, s := range p.Steps {
		lines = append(lines, s.Text())
	}
	for _, r := range p.Risks {
		lines = append(lines, r.Text(advice.Words{}, "shop"))
	}
	return strings.Join(lines, "\n")
}

func TestWhichChangesAreUpgrades(t *testing.T) {
	db, web, next := service("db", "1").keeping(rows).inheriting(project.Backup{}), service("web", "1"), service("web", "2")
	job := func(image string) Service {
		return service("job", image, "x-corebox", `{"job": {"schedule": "daily"}}`)
	}
	offline := func(image string) Service { return service("web", image, "network_mode", `"none"`) }
	history := func(f *Facts) { f.Earlier = state("", db, web, next).definitions() }
	for name, test := range map[string]struct {
		facts     Facts
		verb      Verb
		isUpgrade bool
	}{
		"a client without depends_on":      {change(list(db, web), list(db, next)), Deploy, true},
		"an automatic update":              {change(list(db, web), list(db, next)), AutoUpdate, true},
		"a job":                            {change(list(db, job("1")), list(db, job("2"))), Deploy, true},
		"an added service":                 {change(list(db, web), list(db, web, service("worker", "1"))), Deploy, true},
		"a renamed service with an image":  {change(list(db, web), list(db, service("site", "2"))), Deploy, true},
		"only a new name":                  {change(list(db, web), list(db, service("site", "1"))), Deploy, false},
		"only another command":             {change(list(db, web), list(db, service("web", "1", "command", `["new"]`))), Deploy, false},
		"no network":                       {change(list(db, offline("1")), list(db, offline("2"))), Deploy, false},
		"no network, and shared data":      {change(list(db, offline("1").keeping(rows)), list(db, offline("2").keeping(rows))), Deploy, true},
		"a rollback to an earlier image":   {change(list(db, next), list(db, web)).with(history), Rollback, false},
		"a rollback to a later image":      {change(list(db, web), list(db, next)).with(history), Rollback, true},
		"a second attempt":                 {change(list(db, web), list(db, next)).with(history), Deploy, true},
		"a rollback that runs a migration": {change(list(db, next), list(db, web)).with(history).planning("n1", "web", project.Step{Irreversible: "it migrates"}), Rollback, true},
		"the data leaves with its service": {change(list(db, web), list(next)), Deploy, false},
		"nothing was ever written":         {change(list(db, web), list(db, next)).planning("n1", "db", found(rows, false)), Deploy, false},
	} {
		require.Equal(t, test.isUpgrade, len(savedFirst(Make(test.facts, Intent{Verb: test.verb}))) > 0, name)
	}
}

func TestAnAdditionalBackupStopsNothingAndNamesWhatItLeavesOut(t *testing.T) {
	plain := service("db", "1").keeping(rows)
	db := plain.inheriting(project.Backup{})
	upgrade := func(db Service) Facts {
		return change(list(db, service("web", "1")), list(db, service("web", "2", "deploy", startFirst)))
	}
	last := func(b LastBackup) func(*Facts) {
		return func(f *Facts) { f.LastBackups = map[string]LastBackup{"db": b} }
	}
	const off = `{"noBackupFirst": true}`
	declining := func(f *Facts) { f.Wanted.Services[1] = service("web", "2", "x-corebox", off) }
	for name, test := range map[string]struct {
		facts               Facts
		isSaved, isOptional bool
		says                string
	}{
		"the cluster's":           {upgrade(db).with(last(LastBackup{Took: 83400 * time.Millisecond})), true, false, "backs up db first, which took 1m23s last time"},
		"a declared dump":         {upgrade(plain.dumped()), true, true, "backs up db first\n"},
		"a declared stop":         {upgrade(database("1")), false, false, "without a backup of db first, because that would stop db; 'appctl backup -p shop db' takes one"},
		"an inherited stop":       {upgrade(plain.inheriting(project.Backup{Stops: true})), false, false, "that would stop db;"},
		"the last one stopped it": {upgrade(db).with(last(LastBackup{HasStopped: true})), true, false, "that would stop db, unless"},
		"a stopped dump":          {upgrade(plain.dumped().stopped()), false, false, "has to run for its dump"},
		"turned off":              {upgrade(db).with(declining), false, false, "because of x-corebox.backup-before-deploy"},
	} {
		i := Intent{Verb: Deploy}
		p := Make(test.facts, i)
		require.Equal(t, test.isSaved, len(savedFirst(p)) > 0, name)
		require.Equal(t, test.isOptional, len(p.Steps[0].Optional) > 0, name)
		require.Contains(t, textOf(p), test.says, name)
		require.NotContains(t, kindsOf(p), Downtime, name)
		require.Empty(t, p.Unconsented(i), name)
		if test.isSaved {
			require.Contains(t, p.Steps[0].Spares, "db", name)
		}
	}

	replaced := Make(upgrade(database("1")).planning("n1", "db", project.Step{Downtime: true}), Intent{})
	require.Equal(t, []string{"db"}, savedFirst(replaced), "the deploy stops it anyway")
	require.Empty(t, replaced.Steps[0].Spares)

	migrates := Make(upgrade(database("1")).with(declining).with(func(f *Facts) { f.Wanted.Services[1].Once = true }).planning("n1", "web", project.Step{Irreversible: "it migrates"}), Intent{})
	require.Equal(t, Step{Action: SaveFirst, Services: []string{"db"}}, migrates.Steps[0], "as in release 0.6.0")
	require.Contains(t, kindsOf(migrates), Downtime)

	asked := change(list(db), list(db)).with(last(LastBackup{HasStopped: true})).with(func(f *Facts) { f.IsRevision, f.Saves = false, []string{"db"} })
	require.Equal(t, []Kind{Downtime}, kindsOf(Make(asked, Intent{})))
}

func TestAnyChangeOfAServiceWithDataIsBackedUp(t *testing.T) {
	app := func(name, image string, pairs ...string) Service {
		return service(name, image, pairs...).keeping(rows).inheriting(project.Backup{})
	}
	old, scripted := app("app", "1"), app("app", "1")
	scripted.Files = []project.File{{Path: "project/migrations/2.sql"}}
	configured := change(list(old), list(app("app", "1", "environment", `{"A": "1"}`)))
	restored := func(f *Facts) { f.Arrivals = []Arrival{{Service: "app", Origin: "a snapshot"}} }
	for name, test := range map[string]struct {
		facts             Facts
		isSaved, isDumped bool
	}{
		"an image":               {change(list(old), list(app("app", "2"))), true, true},
		"a migration":            {configured.planning("n1", "app", project.Step{Irreversible: "it migrates"}), true, true},
		"a variable":             {configured, true, false},
		"a command":              {change(list(old), list(app("app", "1", "command", `["new"]`))), true, false},
		"a mounted file":         {change(list(old), list(scripted)), true, false},
		"a name and a command":   {change(list(old), list(app("next", "1", "command", `["new"]`))), true, false},
		"another's volume":       {change(list(old, service("web", "1")), list(old, service("web", "1", "volumes", `[]`).keeping(rows))), true, false},
		"a first volume":         {change(list(old, service("web", "1")), list(old, service("web", "1", "volumes", `[]`).keeping(cache))), false, false},
		"only a name":            {change(list(old), list(app("next", "1"))), false, false},
		"a label":                {change(list(old), list(app("app", "1", "labels", `{"a": "1"}`))), false, false},
		"a stop":                 {change(list(old), list(old.stopped())), false, false},
		"a restore's definition": {configured.with(restored), false, false},
	} {
		p := Make(test.facts, Intent{Verb: Deploy})
		require.Equal(t, test.isSaved, len(savedFirst(p)) > 0, name)
		require.Equal(t, test.isDumped, test.isSaved && !p.Steps[0].SkipsDumps, name)
	}
	require.Empty(t, Make(configured, Intent{Verb: Deploy}).Unconsented(Intent{Verb: Deploy}), "it needs no --yes")
	require.Contains(t, textOf(Make(configured, Intent{Verb: Deploy, NoBackup: true})), "without a backup first, because of --no-backup")
	configured.LastBackups = map[string]LastBackup{"app": {Took: time.Hour}}
	require.Zero(t, Make(configured, Intent{Verb: Deploy}).Steps[0].Took, "that backup may have had a dump")
}

func TestWhichChangesCanMigrateData(t *testing.T) {
	old, next := service("db", "1"), service("db", "2")
	arrives := func(origin string) Facts {
		return change(list(database("1")), list(database("2"))).with(func(f *Facts) { f.Arrivals = []Arrival{{Service: "db", Origin: origin}} })
	}
	require.True(t, reconfigures(change(list(old.savedTo("/backups")), list(next))), "it has only backups")
	require.True(t, reconfigures(change(list(old.keeping(rows)), list(next.keeping(cache)))), "it leaves its volume")
	require.False(t, reconfigures(change(list(database("1")), list(database("1"), service("web", "1").keeping(rows)))), "a service is added")
	require.True(t, reconfigures(arrives("")), "a move")
	require.False(t, reconfigures(arrives("a snapshot")))
}

func TestWhichServicesKeepServing(t *testing.T) {
	db, web, admin, stops := database("1"), service("web", "1"), service("admin", "1"), project.Step{Downtime: true}
	front := func(s Service) Service {
		s.URLs = []string{"http://n1:8080"}
		return s
	}
	same := func(services ...Service) Facts { return change(services, services) }
	shared := same(sharedDatabase("1"), front(web)).with(beside("notes", clientOf("web", "notes", "a")))
	for name, test := range map[string]struct {
		facts Facts
		want  []string
	}{
		"one stops and one starts":          {change(list(db, web, admin.stopped()), list(db, web.stopped(), admin)), []string{"db"}},
		"one is replaced":                   {same(db, web).planning("n1", "web", stops), []string{"db"}},
		"the last running front stops":      {same(db, front(web), front(admin).stopped()).planning("n1", "web", stops), nil},
		"another application uses a server": {shared.planning("n1", "web", stops), []string{"db"}},
	} {
		require.Equal(t, test.want, keptServing(test.facts, Intent{}, nil), name)
	}
}

func TestDataThatNeedsAStopIsSavedIfItsSiteStopsAnyway(t *testing.T) {
	db := service("db", "1").keeping(rows).inheriting(project.Backup{Stops: true})
	public := func(s Service) Service {
		s.URLs = []string{"http://n1:8080"}
		return s
	}
	files := func(image string) Service { return service("web", image).keeping(cache) }
	web := func(image string) Service { return public(service("web", image, "deploy", startFirst)) }
	admin, stops := public(service("admin", "1")), project.Step{Downtime: true}
	for name, test := range map[string]struct {
		facts   Facts
		isSaved bool
	}{
		"a service with data stops":   {change(list(db, files("1")), list(db, files("2"))).planning("n1", "web", stops), true},
		"its only front stops":        {change(list(db, web("1")), list(db, web("2"))).planning("n1", "web", stops), true},
		"its front keeps serving":     {change(list(db, web("1")), list(db, web("2"))), false},
		"another front keeps serving": {change(list(db, admin, web("1")), list(db, admin, web("2"))).planning("n1", "web", stops), false},
	} {
		p := Make(test.facts, Intent{Verb: Deploy})
		require.Equal(t, test.isSaved, slices.Contains(savedFirst(p), "db"), name)
		require.Equal(t, test.isSaved, slices.Contains(p.Risks, Risk{Kind: Downtime, Service: "db"}), name)
		require.Equal(t, !test.isSaved, slices.Contains(kindsOf(p), BackupSkipped), name)
	}
}
