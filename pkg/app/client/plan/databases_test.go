package plan

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	stopFirst  = `{"update_config": {"order": "stop-first"}}`
	startFirst = `{"update_config": {"order": "start-first"}}`
)

// updateOfSite returns the facts of a change of a service without data, which its node would replace without downtime.
func updateOfSite(now, next Service, others ...Service) Facts {
	f := change(append(list(now), others...), append(list(next), others...))
	f = f.planning("n1", now.Name, project.Step{Action: project.Replace}).planning("n1", "db", found(rows, true))
	f.Hosts = map[string]Host{"n1": {IsUp: true}}
	return f
}

func TestWhichServicesAreDatabasesOfASite(t *testing.T) {
	web := service("web", "1").joining("front")
	with := func(name string, pairs ...string) Service {
		return service(name, "1", pairs...).keeping(rows).joining("front")
	}
	const awaitsWeb = `{"web": {"condition": "service_started"}}`
	for name, test := range map[string]struct {
		client, server Service
		isDatabase     bool
	}{
		"any name":               {web, with("ledger"), true},
		"on another node":        {web, with("ledger").on("n2"), true},
		"without data":           {web, service("db", "1").joining("front"), false},
		"a migration":            {web, migration("1").keeping(rows), false},
		"a proxy":                {web, with("traefik"), false},
		"its client":             {web, with("worker", "depends_on", awaitsWeb), false},
		"a database that waits":  {web, with("postgres", "depends_on", awaitsWeb), true},
		"on another network":     {web, database("1").joining("back"), false},
		"with a published port":  {web, with("db", "ports", `[{"target": 5432, "published": "5432"}]`).joining("back"), true},
		"without a network":      {service("web", "1", "network_mode", `"none"`), with("db"), false},
		"in another's namespace": {service("web", "1", "network_mode", `"service:vpn"`), with("db"), true},
	} {
		found := databasesOf(test.client.Service, state("", test.client, test.server).definitions())
		require.Equal(t, test.isDatabase, len(found) > 0, name)
	}
}

func TestAChangeOfASiteBesideItsDatabaseIsATransactionUnlessItDeclines(t *testing.T) {
	web := func(image string, pairs ...string) Service { return service("web", image, pairs...) }
	plain := updateOfSite(web("1"), web("2"), database("1"))
	asking := func(next Service) Facts { return updateOfSite(web("1"), next, database("1")) }
	site := func(isOrderGiven bool) Service {
		s := web("2", "deploy", startFirst)
		s.Routes, s.IsOrderGiven = []project.Route{{Host: "shop.test"}}, isOrderGiven
		return s
	}
	for name, test := range map[string]struct {
		f             Facts
		i             Intent
		isTransaction bool
	}{
		"auto-update":            {plain, Intent{Verb: AutoUpdate}, true},
		"by hand":                {plain, Intent{Verb: Deploy}, true},
		"by a commit":            {plain, Intent{Verb: Apply}, true},
		"a rollback":             {plain, Intent{Verb: Rollback}, false},
		"only a variable":        {asking(web("1", "environment", `{"A": "b"}`)), Intent{Verb: Deploy}, false},
		"start-first":            {asking(web("2", "deploy", startFirst)), Intent{Verb: Deploy}, false},
		"the default of https":   {asking(site(false)), Intent{Verb: Deploy}, true},
		"https, start-first":     {asking(site(true)), Intent{Verb: Deploy}, false},
		"stop-first":             {asking(web("2", "deploy", stopFirst)), Intent{Verb: Deploy}, true},
		"and another variable":   {asking(web("1", "deploy", stopFirst, "environment", `{"A": "b"}`)), Intent{Verb: Deploy}, true},
		"and only a label":       {asking(web("1", "deploy", stopFirst, "labels", `{"a": "b"}`)), Intent{Verb: Deploy}, false},
		"and --no-backup":        {asking(web("2", "deploy", stopFirst)), Intent{Verb: Deploy, NoBackup: true}, false},
		"and no database":        {updateOfSite(web("1"), web("2", "deploy", stopFirst)), Intent{Verb: Deploy}, false},
		"and a database apart":   {updateOfSite(web("1").joining("a"), web("2", "deploy", stopFirst).joining("a"), database("1").joining("b")), Intent{Verb: Deploy}, false},
		"and several nodes":      {asking(web("2", "deploy", stopFirst).on("n1", "n2")), Intent{Verb: Deploy}, false},
		"auto-update, no backup": {updateOfSite(web("1"), web("2"), service("db", "1").keeping(rows)), Intent{Verb: AutoUpdate}, false},
	} {
		p := Make(test.f, test.i)
		require.Equal(t, test.isTransaction, p.Transaction.Node != "", name)
		require.Equal(t, test.isTransaction, p.WhyNotUnattended() == "", name)
		require.Empty(t, p.Unconsented(test.i), name)
		if test.isTransaction {
			require.Equal(t, []string{"db"}, savedFirst(p), name)
			require.Empty(t, p.Steps[0].Spares, "its backup may stop the database")
			require.NotContains(t, kindsOf(p), MayMigrate, name)
		}
	}
	require.Empty(t, savedFirst(Make(asking(web("2", "deploy", startFirst)), Intent{Verb: Deploy})), "that would stop the database")

	spread := asking(web("2").on("n1", "n2"))
	require.Empty(t, savedFirst(Make(spread, Intent{Verb: Deploy})), "nothing stops for a transaction that cannot be")
	require.Contains(t, textsOf(spread, NoWayBack)[0], "because its services run on n1 and n2")
	require.Contains(t, textsOf(updateOfSite(web("1"), web("2"), service("db", "1").keeping(rows)), NoWayBack)[0], "because it has no backups")
}

func TestThePlanOfATransactionNamesAllThatStopsAndForHowLong(t *testing.T) {
	f := updateOfSite(service("web", "1"), service("web", "2"), database("1"))
	f.Wanted.Revision.Timeout = 5 * time.Minute
	p := Make(f, Intent{Verb: Deploy})
	require.ElementsMatch(t, []Risk{{Kind: Downtime, Service: "web"}, {Kind: Downtime, Service: "db"}}, p.Risks)
	require.Equal(t, "is replaced, with downtime", p.Lines[0].Text)
	require.Contains(t, p.Steps[len(p.Steps)-1].Text(), "for up to 5m, or 1h while a migration makes progress")
}

func TestWhoUsesTheDatabase(t *testing.T) {
	const awaitsWeb, namesDB = `{"web": {"condition": "service_started"}}`, `{"DATABASE_URL": "postgres://db:5432/shop"}`
	web := service("web", "1", "environment", namesDB).joining("front")
	for name, test := range map[string]struct {
		other Service
		uses  bool
	}{
		"a known proxy":            {service("traefik", "1"), false},
		"any program in front":     {service("gate", "1", "depends_on", awaitsWeb), false},
		"that names the site":      {service("gate", "1", "environment", `{"UPSTREAM": "http://web:80"}`), false},
		"a worker behind the site": {service("worker", "1", "depends_on", awaitsWeb, "environment", namesDB), true},
		"a proxy that names it":    {service("nginx", "1", "environment", namesDB), true},
		"one that says nothing":    {service("shop", "1"), true},
	} {
		users := usersOfDatabases(state("", web, database("1").joining("front"), test.other.joining("front")))
		require.Equal(t, test.uses, slices.Contains(State{Services: users}.names(), test.other.Name), name)
	}
}

func TestASiteThatDeclinesDowntimeSpeaksForItsWorker(t *testing.T) {
	f := updateOfSite(service("worker", "1"), service("worker", "2"), database("1"), service("web", "1", "deploy", startFirst))
	require.Zero(t, Make(f, Intent{Verb: Deploy}).Transaction)
}

func TestADatabaseThatTheNodeHasSeenRulesATransactionOut(t *testing.T) {
	v4, v6 := netip.MustParseAddrPort("192.0.2.1:5432"), netip.MustParseAddrPort("[2001:db8::1]:3306")
	f := upgradeOf(database("1"), database("2"), service("web", "1")).planning("n1", "web", project.Step{OutsideDatabases: []netip.AddrPort{v6, v4, v4}})
	i := Intent{Verb: Deploy}
	p := Make(f, i)
	require.Zero(t, p.Transaction)
	require.NotEmpty(t, p.Unconsented(i))
	require.Contains(t, p.WhyNotUnattended(), "service web uses a database or a queue outside the application at 192.0.2.1:5432 and [2001:db8::1]:3306,")
}
