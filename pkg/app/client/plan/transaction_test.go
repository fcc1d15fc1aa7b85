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
	f.Hosts, f.Wanted.Revision.Timeout = map[string]Host{"n1": {IsUp: true}}, time.Minute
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
	require.NotZero(t, Make(f.planning("n1", "web", found(cache, true)), i).Transaction, "the service does not count that place as data")

	for name, p := range map[string]Plan{
		"--no-backup": Make(f, Intent{Verb: Deploy, NoBackup: true}),
		"no backups":  Make(upgradeOf(service("db", "1").keeping(rows), service("db", "2").keeping(rows)), i),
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
	replicating := func(r project.Replication) Facts {
		return plain.with(func(f *Facts) { f.Replication = map[string]project.Replication{"db": r} })
	}
	for why, f := range map[string]Facts{
		"its services run on n1 and n2":                 with(web.on("n1", "n2")),
		"n1 has not shown its plan":                     plain.with(func(f *Facts) { f.Planned = nil }),
		"service web has standbys":                      with(standby),
		"service web uses the node's network":           with(service("web", "1", "network_mode", `"host"`)),
		"service web has the socket":                    plain.planning("n1", "web", project.Step{OtherWriters: "has the socket"}),
		"service db does not keep the same volumes":     upgradeOf(database("1"), database("2").keeping(rows, cache)),
		"the volume cache of service web gets no":       with(web.keeping(cache)).planning("n1", "web", found(cache, true)),
		"outside the application in DATABASE_URL":       with(service("web", "1", "environment", `{"DATABASE_URL":"postgres://a:b@pg.example.com/shop"}`)),
		"service db has subscriptions":                  replicating(project.Replication{Subscriptions: []string{"orders"}}),
		"service db archives its WAL":                   replicating(project.Replication{Archives: true}),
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

func TestOnlyASharedStoreRulesATransactionOut(t *testing.T) {
	server := func(name string) Service { return service(name, "1").joining("data") }
	caller := func(name string) Service {
		return service("worker", "1", "environment", `{"SERVER":"http://`+name+`/"}`).joining("data")
	}
	for name, test := range map[string]struct {
		ours, theirs  Service
		isTransaction bool
	}{
		"it uses a store":                 {caller("files"), server("files").keeping(cache), false},
		"it uses a server without data":   {caller("api"), server("api"), true},
		"it uses a site":                  {caller("www"), server("www").keeping(cache), true},
		"its server without data is used": {server("api"), caller("api"), true},
	} {
		f := upgradeOf(database("1"), database("2"), test.ours).with(beside("board", test.theirs))
		require.Equal(t, test.isTransaction, Make(f, Intent{Verb: Deploy}).Transaction.Node != "", name)
	}
	apart := upgradeOf(database("1"), database("2")).with(beside("board", sharedDatabase("1"))).with(beside("notes", clientOf("web", "notes", "a")))
	require.NotZero(t, Make(apart, Intent{Verb: Deploy}).Transaction, "only others share a database")
}

func TestARollbackEndsATransactionWithoutABackup(t *testing.T) {
	f := upgradeOf(database("2"), database("1"))
	require.NotEmpty(t, savedFirst(Make(f, Intent{Verb: Rollback})))
	f.IsInTransaction = true
	require.Empty(t, savedFirst(Make(f, Intent{Verb: Rollback})))
	require.NotEmpty(t, savedFirst(Make(f, Intent{Verb: Deploy})))
}

func TestWhichVariablesLeadToDataOutsideTheApplication(t *testing.T) {
	for variable, isOutside := range map[string]bool{
		`"database__connection__host":"sql.example.com"`:                 true,
		`"DB_POSTGRESDB_HOST":"sql.example.com"`:                         true,
		`"KC_DB_URL_HOST":"sql.example.com"`:                             true,
		`"MM_SQLSETTINGS_DATASOURCE":"postgres://a:b@sql.example.com/m"`: true,
		`"SPRING_DATASOURCE_URL":"jdbc:mysql://sql.example.com/shop"`:    true,
		`"CELERY_BROKER_URL":"amqp://a:b@queue.example.com//"`:           true,
		`"SIDEKIQ":"rediss://queue.example.com:6380/0"`:                  true,
		`"REDIS_HOST":"queue.example.com"`:                               true,
		`"SQL_HOST":"sql.example.com"`:                                   true,
		`"ConnectionStrings__Default":"Server=sql.example.com;User=a"`:   true,
		`"DATABASE_URL":"postgres://a:b@[2001:db8::1]:5432/shop"`:        true,
		`"DB_HOST":"fd00::5"`:                                            true,
		`"DB_HOST":"::1"`:                                                false,
		`"ConnectionStrings__Default":"Server=db;User=a"`:                false,
		`"ConnectionStrings__Default":"Data Source=/data/shop.db"`:       false,
		`"REDIS_URL":"redis://db:6379/0"`:                                false,
		`"database__connection__host":"db"`:                              false,
		`"DB_BACKUP_URL":"https://s3.example.com/"`:                      false,
		`"SMTP_HOST":"mail.example.com"`:                                 false,
	} {
		f := upgradeOf(database("1"), database("2"), service("web", "1", "environment", "{"+variable+"}"))
		require.Equal(t, isOutside, Make(f, Intent{Verb: Deploy}).Transaction == project.Transaction{}, variable)
	}
}

func TestOnlyAChangeThatIsMeantToEndsATransaction(t *testing.T) {
	db := database("2")
	f := change(list(db, service("web", "1")), list(db, service("web", "1", "environment", `{"COLOR":"red"}`)))
	f.Hosts, f.Rolling = map[string]Host{"n1": {IsUp: true}}, f.Now.Revision
	require.NoError(t, Make(f, Intent{Verb: Deploy}).Refusal)
	f.IsInTransaction = true
	for _, verb := range []Verb{Deploy, Scale, Stop, Rotate} {
		require.ErrorContains(t, Make(f, Intent{Verb: verb}).Refusal, "is being upgraded", verb)
	}
	require.NoError(t, Make(f, Intent{Verb: Rollback}).Refusal)
	require.NoError(t, Make(f, Intent{Verb: Deploy, NoBackup: true}).Refusal)
	require.NoError(t, Make(f.with(func(f *Facts) { f.Hosts = nil }), Intent{Verb: Deploy}).Refusal, "its node is down")
	require.NoError(t, Make(f.with(func(f *Facts) { f.Wanted = f.Now }), Intent{Verb: Deploy}).Refusal, "the same deploy follows it")
	require.NoError(t, refusalOfInterruption(f.with(func(f *Facts) { f.Wanted.Services = nil }), Intent{Verb: Remove}, Step{}))
	require.NoError(t, refusalOfInterruption(f.with(func(f *Facts) { f.IsRevision = false }), Intent{Verb: RunJob}, Step{}))
	require.NoError(t, refusalOfInterruption(f, Intent{Verb: Deploy}, Step{Services: []string{"db"}}), "its backup waits")
}

func TestJobsInMemoryAndUnknownTiesRuleATransactionOut(t *testing.T) {
	redis := func(options string) Service {
		return service("redis", "1", "command", `["redis-server"`+options+`]`).from("redis:8")
	}
	for name, test := range map[string]struct {
		other         Service
		isTransaction bool
	}{
		"no volume":         {redis(""), false},
		"it saves nothing":  {redis(`, "--save", ""`).keeping(cache), false},
		"another queue":     {service("rabbitmq", "1"), false},
		"it saves its keys": {redis("").keeping(cache), true},
		"a cache":           {redis(`, "--save", "", "--maxmemory-policy", "allkeys-lru"`), true},
	} {
		p := Make(upgradeOf(database("1"), database("2"), test.other), Intent{Verb: Deploy})
		require.Equal(t, test.isTransaction, p.Transaction.Node != "", name)
	}
	unasked := upgradeOf(database("1"), database("2")).with(func(f *Facts) { f.Unsurveyed = map[string]string{"db": "timed out"} })
	require.Contains(t, textsOf(unasked, NoWayBack)[0], "could not be asked about its replication: timed out")
}
