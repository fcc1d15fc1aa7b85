package plan

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// upgradeOf returns the facts of a deploy that gives db another image on its data.
func upgradeOf(db, next Service, others ...Service) Facts {
	step := found(rows, true)
	step.Downtime, step.Irreversible = true, "it may convert it"
	f := change(append(list(db), others...), append(list(next), others...)).planning("n1", "db", step)
	f.Lines[0].Text = "is replaced" + project.CannotBeUndone + step.Irreversible
	f.Hosts, f.Wanted.Revision.Timeout = map[string]Host{"n1": {Ability: project.Transacting}}, time.Minute
	return f
}

func TestAnUpgradeThatStopsItsDataIsATransaction(t *testing.T) {
	web := service("web", "1", "environment", `{"DB_HOST":"db","DATABASE_URL":"postgres://shop:x@db:5432/shop","TMDB_URL":"https://tmdb.test/"}`)
	f, i := upgradeOf(database("1"), database("2"), web), Intent{Verb: Deploy}
	p := Make(f, i)
	require.Equal(t, project.Transaction{Node: "n1", Revision: f.Wanted.Revision.Number, Timeout: time.Minute}, p.Transaction)
	require.Equal(t, []Kind{Downtime}, kindsOf(p))
	require.Empty(t, p.Unconsented(i))
	require.Contains(t, textOf(p), "the old version comes back with its data")
	require.Equal(t, "is replaced", p.Lines[0].Text)
	require.NotEmpty(t, f.Lines[0].Step.Irreversible, "the facts stay as they are")

	for name, p := range map[string]Plan{
		"--no-backup":     Make(f, Intent{Verb: Deploy, NoBackup: true}),
		"no backups":      Make(upgradeOf(service("db", "1").keeping(rows), service("db", "2").keeping(rows)), i),
		"only its client": Make(change(list(database("1"), web), list(database("1"), service("web", "2"))), i),
	} {
		require.Zero(t, p.Transaction, name)
		require.NotContains(t, kindsOf(p), NoWayBack, name)
	}
}

func TestThePlanSaysWhyTheDataCannotGoBack(t *testing.T) {
	with := func(other Service) Facts { return upgradeOf(database("1"), database("2"), other) }
	plain, web := with(service("web", "1")), service("web", "1")
	standby := web
	standby.Lock = &project.Lock{Name: "web"}
	shared := func(image string) Service { return sharedDatabase(image).savedTo("/backups") }
	client := clientOf("web", "notes", "a")
	for why, f := range map[string]Facts{
		"its services run on n1 and n2":                 with(web.on("n1", "n2")),
		"n1 has not shown its plan":                     plain.with(func(f *Facts) { f.Planned = nil }),
		"n1 runs an earlier release":                    plain.with(func(f *Facts) { f.Hosts = nil }),
		"service web has standbys":                      with(standby),
		"service web uses the node's network":           with(service("web", "1", "network_mode", `"host"`)),
		"service web has the socket":                    plain.planning("n1", "web", project.Step{OtherWriters: "has the socket"}),
		"service db does not keep the same volumes":     upgradeOf(database("1"), database("2").keeping(rows, cache)),
		"the volume cache of service web gets no":       with(web.keeping(cache)).planning("n1", "web", found(cache, true)),
		"outside the application in DATABASE_URL":       with(service("web", "1", "environment", `{"DATABASE_URL":"postgres://a:b@pg.example.com/shop"}`)),
		"service web of notes uses service db too":      upgradeOf(shared("1"), shared("2")).with(beside("notes", client)),
		"service web uses service postgres of board, w": with(service("web", "1").joining("data")).with(beside("board", service("postgres", "1").joining("data"))),
	} {
		i := Intent{Verb: Deploy}
		p := Make(f, i)
		require.Zero(t, p.Transaction, why)
		require.Len(t, textsOf(f, NoWayBack), 1, why)
		require.Contains(t, textsOf(f, NoWayBack)[0], why)
		require.NotEmpty(t, p.Unconsented(i), why)
	}
	p := Make(plain, Intent{Verb: Deploy, Overrides: project.Consents{Downgrade: []string{"db"}}})
	require.Zero(t, p.Transaction)
}

func TestARollbackEndsATransactionWithoutABackup(t *testing.T) {
	f := upgradeOf(database("2"), database("1"))
	require.NotEmpty(t, savedFirst(Make(f, Intent{Verb: Rollback})))
	f.IsInTransaction = true
	require.Empty(t, savedFirst(Make(f, Intent{Verb: Rollback})))
	require.NotEmpty(t, savedFirst(Make(f, Intent{Verb: Deploy})))
}
