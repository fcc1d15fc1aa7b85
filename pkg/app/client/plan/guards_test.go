package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// inheriting returns a database that has only the cluster's backups.
func inheriting(image string) Service {
	s := service("db", image).keeping(rows)
	s.Inherited = &project.Backup{IsInherited: true}
	return s
}

func TestWhenABackupComesFirstAndWhatItLacksIsNamed(t *testing.T) {
	const unsaved = "the volume uploads"
	same := change(list(database("1")), list(database("1")))
	for name, c := range map[string]struct {
		facts Facts
		risk  Kind
		saved []string
		want  []Kind
	}{
		"nothing is at stake":   {same, ServiceStopped, nil, nil},
		"an upgrade":            {change(list(database("1")), list(database("2"))), Irreversible, []string{"db"}, []Kind{DataUnsaved}},
		"an earlier image":      {same, MayMigrate, nil, []Kind{BackupSkipped, DataUnsaved}},
		"a restore":             {same, DataReplaced, nil, []Kind{DataUnsaved}},
		"the operator's backup": {same.with(func(f *Facts) { f.Saves = []string{"db"} }), ServiceStopped, nil, []Kind{DataUnsaved}},
		"it has no backups":     {change(list(service("db", "1")), list(service("db", "1"))), MayMigrate, nil, []Kind{DataUnsaved}},
	} {
		c.facts.Unsaved = map[string][]string{"db": {unsaved}}
		step, risks, err := backUpFirst(c.facts, Intent{Verb: Deploy}, []Risk{{Kind: c.risk, Service: "db"}})
		require.NoError(t, err, name)
		require.Equal(t, SaveFirst, step.Action, name)
		require.Equal(t, c.saved, step.Services, name)
		require.Equal(t, c.want, kindsOf(Plan{Risks: risks}), name)
	}
}

func TestAnInheritedBackupIsNeverRequired(t *testing.T) {
	f := change(list(inheriting("1").inheriting(project.Backup{Stops: true})), list(inheriting("2")))
	step, _, err := backUpFirst(f, Intent{Verb: Deploy}, []Risk{{Kind: Irreversible, Service: "db"}})
	require.NoError(t, err)
	require.Empty(t, step.Services)
}

func TestWhichDataStaysInUse(t *testing.T) {
	db, emptied := database("1"), project.Consent{EmptyVolumes: true}
	for arrival, want := range map[Arrival]bool{{Service: "db", Node: "n2"}: true, {Service: "db", IsConverted: true}: true, {Service: "db"}: false} {
		require.Equal(t, want, keepsDataInUse(Facts{Arrivals: []Arrival{arrival}}, db, project.Consent{}), arrival)
	}
	unplanned := func(f *Facts) { f.Planned = nil }
	require.True(t, keepsDataInUse(change(list(db), list(db)).with(unplanned), db, emptied), "no node has said that it is empty")
	require.False(t, keepsDataInUse(change(list(db), list(db.keeping(cache))).with(unplanned), db, emptied), "it is given up")
}

func TestWhenARemovedApplicationLacksItsBackup(t *testing.T) {
	const goesOn, warns, refuses = "goes on", "warns", "refuses"
	declining := service("web", "1", "x-corebox", `{"noBackupFirst": true}`)
	emptied := Intent{Overrides: project.Consents{EmptyVolumes: []string{"db"}}}
	for name, c := range map[string]struct {
		removed Service
		wanted  []Service
		intent  Intent
		want    string
	}{
		"the same code":                   {database("1"), list(database("1")), Intent{}, warns},
		"another image":                   {database("1"), list(database("2")), Intent{}, refuses},
		"a service that it did not have":  {database("1"), list(migration("1")), Intent{}, refuses},
		"the cluster's backups":           {inheriting("1"), list(inheriting("2")), Intent{}, refuses},
		"the cluster's backups, declined": {inheriting("1"), list(inheriting("2"), declining), Intent{}, goesOn},
		"its own backups, declined":       {database("1"), list(database("2"), declining), Intent{}, refuses},
		"its data is given up":            {database("1"), list(database("2")), emptied, goesOn},
		"it stays removed":                {database("1"), nil, Intent{}, goesOn},
	} {
		f := Facts{Removed: state("removed", c.removed), Wanted: state("wanted", c.wanted...)}
		risks, err := afterRemoval(f, c.intent, c.wanted[:min(1, len(c.wanted))])
		require.Equal(t, c.want == refuses, err != nil, name)
		require.Equal(t, c.want == warns, len(risks) > 0, name)
	}
}

func TestAScriptHearsOfAllRisksOfTheFirstKind(t *testing.T) {
	p := Plan{Risks: []Risk{{Kind: ServiceRemoved, Service: "a"}, {Kind: DataReplaced}, {Kind: ServiceRemoved, Service: "b"}}}
	require.Equal(t, []Risk{p.Risks[0], p.Risks[2]}, p.Unconsented(Intent{Verb: Deploy}))
	require.True(t, p.Covers(Plan{Risks: p.Risks[1:]}))
}

func TestWhichStepsCannotBeUndone(t *testing.T) {
	upgrade, migrates := change(list(database("1")), list(database("2"))), project.Step{Irreversible: "it migrates"}
	planned := upgrade.planning("n1", "db", project.Step{}).planning("n2", "db", migrates)
	require.Equal(t, "it migrates", whyIrreversible(planned, database("2")))
	require.Empty(t, whyIrreversible(planned.with(func(f *Facts) { f.IsRevision = false }), database("2")))

	arriving := Facts{IsRevision: true, Arrivals: []Arrival{{Service: "migrate"}}}.planning("n1", "migrate", migrates)
	require.Equal(t, "it migrates", whyIrreversible(arriving, migration("1")))

	upgrade.Planned = nil
	require.Equal(t, "it has data", whyIrreversible(upgrade, database("2")))
	require.Empty(t, whyIrreversible(upgrade, database("1")))
	require.Empty(t, whyIrreversible(upgrade, service("new", "1").keeping(cache)))
}

func TestWhatEachKindOfCommandNeedsToGoOn(t *testing.T) {
	setting := func(repository string, daily int) *project.ClusterBackup {
		return &project.ClusterBackup{Backup: project.Backup{Repository: repository, Keep: map[string]int{"daily": daily}}}
	}
	now, removal := setting("/a", 7), Plan{Risks: []Risk{{Kind: ServiceRemoved, Service: "db"}}}
	for name, c := range map[string]struct {
		Consent
		asks, refusesScripts bool
	}{
		"a deploy":                  {Plan{}.Consent(Intent{Verb: Deploy}), true, false},
		"a deploy that removes":     {removal.Consent(Intent{Verb: Deploy}), true, true},
		"the same with --yes":       {removal.Consent(Intent{Verb: Deploy, Yes: true}), false, false},
		"the first backups":         {BackupsChange{Wanted: now}.Consent(), true, false},
		"the same backups":          {BackupsChange{Now: now, Wanted: now}.Consent(), true, false},
		"fewer snapshots":           {BackupsChange{Now: now, Wanted: setting("/a", 6)}.Consent(), true, true},
		"another destination":       {BackupsChange{Now: now, Wanted: setting("/b", 7)}.Consent(), true, true},
		"no backups":                {BackupsChange{Now: now}.Consent(), true, true},
		"no backups, with --yes":    {BackupsChange{Now: now, Yes: true}.Consent(), false, false},
		"the deletion of leftovers": {LeftoverDeletion{}.Consent(), true, true},
		"that deletion with --yes":  {LeftoverDeletion{Yes: true}.Consent(), false, false},
	} {
		require.NoError(t, c.Obtain(func() bool { return true }), name)
		require.Equal(t, c.asks, c.Obtain(func() bool { return false }) != nil, name)
		require.Equal(t, c.refusesScripts, c.Obtain(nil) != nil, name)
	}
}
