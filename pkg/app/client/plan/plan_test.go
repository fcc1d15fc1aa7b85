package plan

import (
	"encoding/json"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

const (
	rows  = "the volume rows"
	cache = "the volume cache"
)

// service returns one on the node n1. Each pair is a key of its definition, and that key's value as JSON.
func service(name, image string, pairs ...string) Service {
	s := Service{Nodes: []string{"n1"}}
	s.Name, s.Definition = name, project.Definition{"image": json.RawMessage(strconv.Quote(image))}
	s.Images = []project.Image{{Name: name + ":" + image, Pinned: name + "@sha256:" + image}}
	for pair := range slices.Chunk(pairs, 2) {
		projecttest.Set(&s.Service, pair[0], json.RawMessage(pair[1]))
	}
	return s
}

func (s Service) on(nodes ...string) Service {
	s.Nodes = nodes
	return s
}

func (s Service) keeping(data ...string) Service {
	s.Data = data
	return s
}

func (s Service) stopped() Service {
	s.Service = s.Stop()
	return s
}

func (s Service) savedTo(repository string) Service {
	s.Service = projecttest.WithBackup(s.Service, project.Backup{Repository: repository, Schedule: "daily"})
	return s
}

func database(image string) Service { return service("db", image).keeping(rows).savedTo("/backups") }

func migration(image string) Service {
	s := service("migrate", image)
	s.Once = true
	return s
}

func site(hosts ...string) Service {
	var routes []project.Route
	for _, host := range hosts {
		routes = append(routes, project.Route{Host: host})
	}
	text, _ := json.Marshal(routes)
	return service("web", "1", "x-corebox-https", string(text))
}

func state(digest string, services ...Service) State {
	return State{Name: "shop", Revision: rollout.Revision{Number: len(digest), Digest: digest}, Services: services}
}

// change returns the facts of a revision for which both nodes have planned nothing of note.
func change(now, wanted []Service) Facts {
	return Facts{Now: state("now", now...), Wanted: state("wanted", wanted...), IsRevision: true, Planned: []string{"n1", "n2"}}
}

func list(services ...Service) []Service { return services }

func (f Facts) with(edit func(*Facts)) Facts {
	edit(&f)
	return f
}

// planning adds a step of the node n1 or n2.
func (f Facts) planning(node, service string, step project.Step) Facts {
	f.Lines = append(slices.Clone(f.Lines), Line{Node: node, Service: service, Step: &step})
	return f
}

func found(name string, isWritten bool) project.Step {
	return project.Step{Action: project.Replace, Data: []project.Data{{Name: name, Written: isWritten}}}
}

func kindsOf(p Plan) (kinds []Kind) {
	for _, r := range p.Risks {
		kinds = append(kinds, r.Kind)
	}
	return kinds
}

func actionsOf(p Plan) (actions []Action) {
	for _, s := range p.Steps {
		actions = append(actions, s.Action)
	}
	return actions
}

func savedFirst(p Plan) []string {
	for _, s := range p.Steps {
		if s.Action == SaveFirst {
			return s.Services
		}
	}
	return nil
}

func allVerbs() []Verb {
	return []Verb{Deploy, Apply, Rollback, Restore, Undo, Move, Rename, Stop, Start, Restart, Scale, Remove, BackUp, RunJob, SetProxy, AutoUpdate, Rotate, RemoveNode}
}

func TestRisksComeFromTheStatesWhateverTheVerb(t *testing.T) {
	db, web, cron := database("1"), service("web", "1"), service("cron", "1")
	password := func(value string) Service { return service("web", "1", "environment", `{"PASSWORD": "`+value+`"}`) }
	port := func(address string) Service {
		return service("web", "1", "ports", `[{"host_ip": "`+address+`", "target": 80, "published": "8080", "protocol": "tcp"}]`)
	}
	earlier := func(services ...Service) func(*Facts) {
		return func(f *Facts) { f.Earlier = state("", services...).definitions() }
	}
	arrives := func(a Arrival) func(*Facts) { return func(f *Facts) { f.Arrivals = []Arrival{a} } }
	restored, unasked := arrives(Arrival{Service: "db", Origin: "a snapshot"}), func(f *Facts) { f.Planned = nil }
	removed := func(f *Facts) { f.Removed = state("removed", db) }
	inPlace := func(f *Facts) { f.IsRevision = false }
	converts := project.Step{Irreversible: "another image starts"}
	keeps := func(days int) Service {
		s := db
		s.Service = projecttest.WithBackup(s.Service, project.Backup{Repository: "/backups", Schedule: "daily", Keep: map[string]int{"daily": days}})
		return s
	}
	rekeyed := db
	rekeyed.Service = projecttest.WithBackup(db.Service, project.Backup{Repository: "/backups", Schedule: "daily", Environment: map[string]string{project.PasswordVariable: "new"}})
	secret := func(value string) Service {
		s := web
		s.Files = []project.File{{Path: "secrets/key", Data: []byte(value)}}
		return s
	}
	for name, test := range map[string]struct {
		facts     Facts
		overrides project.Consents
		want      []Kind
		names     string // in the text of the first risk
	}{
		"nothing changes":                 {facts: change(list(db, web), list(db, web))},
		"a removal":                       {facts: change(list(db), nil), want: []Kind{ApplicationRemoved, BackupsEnd}, names: "shop"},
		"a service goes":                  {facts: change(list(db, web), list(web)), want: []Kind{ServiceRemoved, DataGivenUp, BackupsEnd}, names: "db"},
		"a stop":                          {facts: change(list(db), list(db.stopped())), want: []Kind{ServiceStopped, BackupsSuspended}, names: "db"},
		"a start":                         {facts: change(list(db.stopped()), list(db))},
		"backups end":                     {facts: change(list(db), list(service("db", "1").keeping(rows))), want: []Kind{BackupsEnd}, names: "backups of service db"},
		"another repository":              {facts: change(list(db), list(db.savedTo("/other"))), want: []Kind{BackupsElsewhere}},
		"a site stops":                    {facts: change(list(site("a.test")), list(site("a.test").stopped())), want: []Kind{SiteStopped, ServiceStopped}, names: "a.test is down"},
		"another password of the backups": {facts: change(list(db), list(rekeyed)), want: []Kind{BackupsRekeyed}},
		"a shorter keep":                  {facts: change(list(keeps(365)), list(keeps(7))), want: []Kind{BackupsExpire}},
		"a first keep":                    {facts: change(list(db), list(keeps(7))), want: []Kind{BackupsExpire}},
		"a longer keep":                   {facts: change(list(keeps(7)), list(keeps(365)))},
		"no keep any more":                {facts: change(list(keeps(7)), list(db))},
		"a secret goes back":              {facts: change(list(secret("b")), list(secret("a"))).with(earlier(secret("a"))), want: []Kind{VariableGoesBack}, names: "the secret key of"},
		"an adoption gives data up":       {facts: change(list(db.keeping(rows, cache)), list(db)), overrides: project.Consents{Adopt: "old"}, want: []Kind{DataGivenUp}},
		"the old node's data is no older copy": {
			facts: change(list(db.on("n2")), list(db)).planning("n1", "db", found(rows, false)).planning("n2", "db", found(rows, true)), want: []Kind{DataGivenUp, Downtime},
		},
		"a domain goes":                          {facts: change(list(site("a.test", "b.test")), list(site("a.test"))), want: []Kind{DomainGoes}, names: "b.test"},
		"a domain comes":                         {facts: change(list(site("a.test")), list(site("a.test", "b.test")))},
		"a port opens":                           {facts: change(list(web), list(port(""))), want: []Kind{PortOpens}, names: "8080/tcp"},
		"a local port becomes public":            {facts: change(list(port("127.0.0.1")), list(port("0.0.0.0"))), want: []Kind{PortOpens}},
		"a local port":                           {facts: change(list(web), list(port("127.0.0.1")))},
		"a stopped service has no port":          {facts: change(nil, list(port("").stopped()))},
		"a port closes":                          {facts: change(list(port("")), list(web)), want: []Kind{PortCloses}},
		"a client of a database is upgraded":     {facts: change(list(db, web), list(db, service("web", "2"))), want: []Kind{MayMigrate, BackupSkipped}, names: "the data of db"},
		"a client is restored with its database": {facts: change(list(db, service("web", "2")), list(db, web)).with(restored), want: []Kind{DataReplaced, Downtime}},
		"a new password":                         {facts: change(list(password("a")), list(password("b"))).with(earlier(password("a")))},
		"a password goes back":                   {facts: change(list(password("b")), list(password("a"))).with(earlier(password("a"))), want: []Kind{VariableGoesBack}, names: "PASSWORD"},
		"a dropped variable returns":             {facts: change(list(web), list(password("a"))).with(earlier(password("a"))), want: []Kind{VariableGoesBack}},
		"a password goes back after a removal": {
			facts: change(nil, list(password("a"))).with(earlier(password("a"))).with(func(f *Facts) { f.Removed = state("removed", password("b")) }), want: []Kind{VariableGoesBack},
		},
		"a service returns with an old password": {
			facts: change(list(cron), list(cron, password("a"))).with(earlier(password("a"))).with(func(f *Facts) { f.Earlier = append(f.Earlier, password("b").Service) }), want: []Kind{VariableGoesBack},
		},
		"a service returns as it was": {facts: change(list(cron), list(cron, password("a"))).with(earlier(password("a")))},
		"a password is emptied":       {facts: change(list(password("a")), list(password(""))), want: []Kind{VariableEmptied}, names: "PASSWORD"},
		"a replacement":               {facts: change(list(web), list(web)).planning("n1", "web", project.Step{Downtime: true}), want: []Kind{Downtime}, names: "down"},
		"a volume is dropped":         {facts: change(list(db.keeping(rows, cache)), list(db)), want: []Kind{DataGivenUp}, names: cache},
		"written files are left": {
			facts: change(list(web), list(web)).planning("n1", "web", project.Step{Leaves: []project.Data{{Name: "./uploads"}}}), want: []Kind{DataGivenUp}, names: "./uploads",
		},
		"a move": {
			facts: change(list(db), list(db.on("n2"))).with(arrives(Arrival{Service: "db", Node: "n1"})).planning("n2", "db", found(rows, true)), want: []Kind{Downtime},
		},
		"back to a stale copy": {
			facts: change(list(db.on("n2")), list(db)).planning("n1", "db", found(rows, true)), want: []Kind{DataGivenUp, DataOlder, Downtime}, names: "stays on n2",
		},
		"a lost volume is given up": {
			facts: change(list(db), list(db)).planning("n1", "db", found(rows, false)), overrides: project.Consents{EmptyVolumes: []string{"db"}}, want: []Kind{DataMissing}, names: rows,
		},
		"a restore": {facts: change(list(db), list(db)).with(restored), want: []Kind{DataReplaced, Downtime}, names: "a snapshot"},
		"a renamed service takes its anonymous volume along": {
			facts: change(list(web.keeping("the volume at /a of web")), list(service("new", "1").keeping("the volume at /a of new"))).planning("n1", "new", found("the volume at /a of new", true)).
				planning("n1", "web", project.Step{Leaves: []project.Data{{Name: "the volume at /a of web"}}}),
			want: []Kind{ServiceRemoved},
		},
		"a restore with an earlier image":    {facts: change(list(database("2")), list(db)).with(restored).planning("n1", "db", converts), want: []Kind{DataReplaced, Downtime}},
		"a restore into a new cluster":       {facts: change(nil, list(db)).with(restored).planning("n1", "db", found(rows, false))},
		"a restore over what a removal left": {facts: change(nil, list(db)).with(restored).with(removed).planning("n1", "db", found(rows, true)), want: []Kind{DataReplaced}},
		"a restore beside what it left":      {facts: change(nil, list(db.on("n2"))).with(restored).with(removed).planning("n2", "db", found(rows, false)), want: []Kind{DataReplaced}},
		"a deploy beside a backup": {
			facts: change(nil, list(db)).with(func(f *Facts) { f.Unrestored = map[string]string{"db": "snapshot 1"} }), want: []Kind{DataMissing}, names: "'appctl restore -p shop'",
		},
		"one service starts beside its backup": {
			facts: change(list(web), list(web, db)).with(func(f *Facts) { f.Unrestored = map[string]string{"db": "snapshot 1"} }), want: []Kind{DataMissing}, names: "'appctl restore -p shop db'",
		},
		"the node says it converts":      {facts: change(list(db), list(database("2"))).planning("n1", "db", converts), want: []Kind{Irreversible, Downtime}},
		"the node says it does not":      {facts: change(list(db), list(database("2"))), want: []Kind{BackupSkipped}},
		"a new image on an unasked node": {facts: change(list(db), list(database("2"))).with(unasked), want: []Kind{Irreversible, Downtime}},
		"a migration on an unasked node": {facts: change(list(web), list(web, migration("1"))).with(unasked), want: []Kind{Irreversible}},
		"no data on an unasked node":     {facts: change(list(web), list(service("web", "2"))).with(unasked)},
		"a split":                        {facts: change(list(db), list(db)), overrides: project.Consents{SplitData: []string{"db"}}, want: []Kind{DataSplit}},
		"a restart":                      {facts: change(list(db, web), list(db, web)).with(inPlace).with(func(f *Facts) { f.Restarts = []string{"web"} }), want: []Kind{Downtime}},
		"a backup at rest":               {facts: change(list(db, web), list(db, web)).with(inPlace).with(func(f *Facts) { f.Saves = []string{"db"} }), want: []Kind{Downtime}},
		"its node leaves":                {facts: change(list(db), list(db.on())).with(inPlace), want: []Kind{ServiceStopped, DataStranded, BackupsEnd}},
		"a move is given up": {
			facts: change(list(db), list(db)).with(func(f *Facts) { f.Transfer = transfer.Claim{ID: "1", Verb: "move", Author: "alice"} }), want: []Kind{Superseded}, names: "a move by alice",
		},
	} {
		for _, verb := range allVerbs() {
			p := Make(test.facts, Intent{Verb: verb, Overrides: test.overrides})
			if slices.Contains([]Verb{AutoUpdate, Deploy, Apply}, verb) && name == "a client of a database is upgraded" { // which is a transaction
				require.Equal(t, "n1", p.Transaction.Node)
				require.Equal(t, []Kind{Downtime}, kindsOf(p))
				continue
			}
			require.Equal(t, test.want, kindsOf(p), "%s, as %s", name, verb)
			if test.names != "" {
				require.Contains(t, p.Risks[0].Text(advice.Words{}, "shop"), test.names, name)
			}
		}
	}
}

func TestAChangeOfTheProxyConcernsTheDomainsOfAll(t *testing.T) {
	caddy := service(project.ProxyService, "1")
	proxy := func(wanted ...Service) Plan {
		f := change(list(caddy), wanted)
		f.Now.Name, f.Wanted.Name = project.ProxyGroup, project.ProxyGroup
		f.Proxy = Proxy{IsServing: true, IsManaged: true, Others: []string{"new.test", "shop.test"}, Served: []string{"shop.test"}}
		return Make(f, Intent{})
	}
	upgrade := proxy(service(project.ProxyService, "2"))
	require.Equal(t, []Risk{{Kind: SiteInterrupted, Object: "shop.test"}}, upgrade.Risks)
	require.Equal(t, []string{"shop.test"}, upgrade.Health.Domains)
	require.Equal(t, []Kind{DomainGoes, DomainGoes, ServiceStopped}, kindsOf(proxy(caddy.stopped())))
	require.Empty(t, proxy(caddy.stopped()).Health.Domains)
}

func TestAMoveOfTheProxyInTwoStepsHasOnlyItsRealRisk(t *testing.T) {
	caddy := service(project.ProxyService, "1")
	move := func(now, wanted Service) Facts {
		f := change(list(now), list(wanted))
		f.Now.Name, f.Wanted.Name, f.Wanted.Revision.Digest = project.ProxyGroup, project.ProxyGroup, f.Now.Revision.Digest
		f.Proxy = Proxy{IsServing: true, IsManaged: true, Others: []string{"shop.test"}, Served: []string{"shop.test"}}
		return f
	}
	joins := move(caddy.on("n1"), caddy.on("n1", "n2")).planning("n2", caddy.Name, project.Step{Action: project.Create})
	require.Empty(t, Make(joins, Intent{}).Risks)

	leaves := move(caddy.on("n1", "n2"), caddy.on("n2")).planning("n1", caddy.Name, project.Step{Action: project.Remove, Downtime: true})
	require.Equal(t, []Kind{SiteInterrupted}, kindsOf(Make(leaves, Intent{})), "a DNS record may still lead to n1")

	replaced := leaves.planning("n2", caddy.Name, project.Step{Action: project.Replace, Downtime: true})
	require.Equal(t, []Kind{SiteInterrupted, Downtime}, kindsOf(Make(replaced, Intent{})))
}

func TestTheBackupBeforeAChangeReadsItsRisks(t *testing.T) {
	db, migrates := database("1").keeping(rows, cache), project.Step{Action: project.Migrate, Irreversible: "no revert takes it back"}
	release := func(wanted Service, onItsNode project.Step) Facts {
		return change(list(db, migration("1")), list(wanted, migration("2"))).planning("n1", "migrate", migrates).planning(wanted.Nodes[0], "db", onItsNode)
	}
	givenUp := Intent{Overrides: project.Consents{EmptyVolumes: []string{"db"}}}
	require.Equal(t, []string{"db"}, savedFirst(Make(release(db, found(rows, true)), Intent{})))
	require.Equal(t, []Action{SaveFirst, RollOut}, actionsOf(Make(release(db, found(rows, true)), Intent{})))
	require.Empty(t, savedFirst(Make(release(db, found(rows, true)), Intent{NoBackup: true})))
	require.Contains(t, kindsOf(Make(release(db, found(rows, true)), Intent{NoBackup: true})), BackupSkipped)
	require.Empty(t, savedFirst(Make(change(list(db), list(db)), Intent{})), "all can be undone")
	require.Equal(t, []string{"db"}, savedFirst(Make(release(db.keeping(rows), found(rows, true)), givenUp)), "only its cache is given up")
	require.Empty(t, savedFirst(Make(release(db, found(rows, false)), givenUp)), "its volume is lost")
	require.Empty(t, savedFirst(Make(release(db.on("n2"), found(rows, false)), givenUp)), "its data stays untouched on the other node")

	restore := release(db, found(rows, true)).with(func(f *Facts) { f.Arrivals = []Arrival{{Service: "db", Origin: "a snapshot"}} })
	require.Empty(t, savedFirst(Make(restore, Intent{})), "the node keeps what a restore replaces")

	files := service("files", "1").keeping("./uploads")
	alone := change(list(db, files), list(db, files)).planning("n1", "files", project.Step{Irreversible: "another image starts"})
	alone.Unsaved = map[string][]string{"files": {"./uploads"}}
	require.Empty(t, savedFirst(Make(alone, Intent{})), "that would stop the database")
	require.Equal(t, []Kind{Irreversible, BackupSkipped, DataUnsaved}, kindsOf(Make(alone, Intent{})))
}

func TestNewCodeDoesNotStartWithoutABackupOnWhatARemovalHasLeft(t *testing.T) {
	again := func(wanted Service, i Intent) Plan {
		f := change(nil, list(database("1"), wanted)).planning("n1", "migrate", project.Step{Irreversible: "it migrates"})
		f.Removed = state("removed", database("1"), migration("1"))
		return Make(f, i)
	}
	require.ErrorContains(t, again(migration("2"), Intent{}).Refusal, "'appctl rollback -p shop --to 7'")
	require.NoError(t, again(migration("2"), Intent{NoBackup: true}).Refusal)
	require.NoError(t, again(migration("1"), Intent{}).Refusal)
	require.Contains(t, kindsOf(again(migration("1"), Intent{})), BackupSkipped)
}

func TestWhatLosesDataOrLocksOutIsARiskAndRoutineIsNot(t *testing.T) {
	needs := func(i Intent, kind Kind) bool {
		return len(Plan{Risks: []Risk{{Kind: kind, Service: "db"}}}.Needing(i)) > 0
	}
	for _, verb := range []Verb{Deploy, Apply, Rollback, Rename, Relabel} {
		for _, kind := range []Kind{PasswordIgnored, DataGivenUp, DataOlder, DataMissing, DataOfTwin, ServiceTaken, BackupsEnd, BackupsExpire, ServiceStopped, Irreversible} {
			require.True(t, needs(Intent{Verb: verb}, kind), "%s, risk %d", verb, kind)
		}
		for _, kind := range []Kind{Downtime, MayMigrate, NoWayBack, DataUnsaved, VariableGoesBack, PortOpens, Superseded} {
			require.False(t, needs(Intent{Verb: verb}, kind), "%s, note %d", verb, kind)
		}
	}
	require.False(t, needs(Intent{Verb: Stop}, ServiceStopped))
	require.True(t, needs(Intent{Verb: Stop}, DomainGoes))
	require.True(t, needs(Intent{Verb: SetProxy}, SiteInterrupted))
	require.False(t, needs(Intent{Verb: Deploy, Overrides: project.Consents{EmptyVolumes: []string{"db"}}}, DataMissing))
	require.True(t, needs(Intent{Verb: Deploy, Overrides: project.Consents{EmptyVolumes: []string{"web"}}}, DataMissing))
	for _, verb := range allVerbs() {
		for _, kind := range []Kind{WritesMisled, DataReplaced, PasswordGoes, PasswordIgnored, PortExposedAgain, ApplicationRemoved} {
			require.True(t, needs(Intent{Verb: verb}, kind), "%s, risk %d", verb, kind)
		}
	}
}

func TestEachCommandKeepsItsHabitOfAsking(t *testing.T) {
	alwaysAsk := []Verb{Deploy, Apply, Rename, Relabel, Rollback, Restore, Undo, Remove}
	for _, verb := range allVerbs() {
		require.Equal(t, slices.Contains(alwaysAsk, verb), Plan{}.Asks(Intent{Verb: verb}), verb)
		for kind := range Downtime + 1 {
			p := Plan{Risks: []Risk{{Kind: kind}}}
			isNeeded := kind.Class() == ClassRisk && !Intent{Verb: verb}.isGranted(p.Risks[0])
			require.Equal(t, isNeeded, len(p.Unconsented(Intent{Verb: verb})) > 0, "%s, risk %d", verb, kind)
			require.Equal(t, isNeeded || slices.Contains(alwaysAsk, verb) || verb == Move || verb == RemoveNode, p.Asks(Intent{Verb: verb}), "%s, risk %d", verb, kind)
			require.Empty(t, p.Unconsented(Intent{Verb: verb, Yes: true}))
			require.False(t, p.Asks(Intent{Verb: verb, Yes: true}))
			nodectl := Intent{Verb: verb, Words: advice.Words{OfNodectl: true}}
			require.Equal(t, isNeeded, len(p.Unconsented(nodectl)) > 0, "%s, risk %d", verb, kind)
			require.Equal(t, isNeeded || verb == RemoveNode, p.Asks(nodectl), "%s, risk %d", verb, kind)
		}
	}
}

func TestEachKindOfRiskHasASentenceOfItsOwn(t *testing.T) {
	seen := map[string]bool{}
	for kind := range Downtime + 1 {
		text := Risk{Kind: kind, Service: "db", Object: "it", Detail: "then"}.Text(advice.Words{}, "shop")
		require.False(t, seen[text], text)
		seen[text] = true
	}
}

func TestTheOrderOfSteps(t *testing.T) {
	db := database("1")
	plan := func(f Facts, proxy Proxy, arrivals ...Arrival) []Action {
		f.Proxy, f.Arrivals = proxy, arrivals
		return actionsOf(Make(f, Intent{}))
	}
	first, last := change(nil, list(db, site("a.test"))), change(list(site("a.test")), list(site()))
	require.Equal(t, []Action{StartProxy, RollOut}, plan(first, Proxy{IsManaged: true}))
	require.Equal(t, []Action{RollOut}, plan(first, Proxy{IsManaged: true, IsServing: true}))
	require.Equal(t, []Action{StageData, StartProxy}, plan(first, Proxy{IsManaged: true}, Arrival{Service: "db", Origin: "a snapshot"}))
	require.Equal(t, []Action{CopyData}, plan(change(list(db), list(db.on("n2"))), Proxy{}, Arrival{Service: "db", Node: "n1"}))
	require.Equal(t, []Action{RollOut, StopProxy}, plan(last, Proxy{IsManaged: true, IsServing: true}))
	require.Equal(t, []Action{RollOut}, plan(last, Proxy{IsManaged: true, IsServing: true, Others: []string{"b.test"}}))
	require.Equal(t, []Action{RollOut}, plan(last, Proxy{IsServing: true}), "a deployer")
	require.Equal(t, []Action{RemoveFormer, RollOut}, plan(change(list(db), list(db)).with(func(f *Facts) { f.Wanted.Name = "store" }), Proxy{}))
}

func TestTheNodesMayTakeOnlyTheIrreversibleStepsThatWereShown(t *testing.T) {
	f := change(list(database("1")), list(database("2"))).planning("n1", "db", project.Step{Irreversible: "it converts"})
	p := Make(f, Intent{})
	require.Equal(t, map[string][]string{"n1": {"db"}, "n2": nil}, p.Agreed)
	require.NoError(t, p.Refusal)

	harmless := Make(change(list(database("1")), list(database("1"))), Intent{})
	require.True(t, p.Covers(harmless))
	require.False(t, harmless.Covers(p))

	f.Lines = append(f.Lines, Line{Node: "n1", Service: "db", Text: "would start\nempty", Fatal: true})
	require.EqualError(t, Make(f, Intent{}).Refusal, "shop would fail, and was left as it is:\n  n1: service db would start empty")
}

func TestWhatHasToWorkAfterwards(t *testing.T) {
	now := list(service("broken", "1"), service("working", "1"), service("changed", "1"), site("new.test", "served.test"), migration("1"), database("1"))
	wanted := slices.Clone(now)
	wanted[2], wanted[5] = service("changed", "1", "command", `["new"]`), database("1").stopped()
	f := change(now, wanted)
	f.Working, f.Proxy.Served = []string{"working", "db"}, []string{"served.test"}
	require.Equal(t, judge.Health{Services: []string{"working", "changed"}, Domains: []string{"served.test"}}, Make(f, Intent{Verb: Restore}).Health)
	require.Equal(t, []string{"broken", "working", "changed"}, Make(f, Intent{Verb: Start, Services: []string{"broken"}}).Health.Services)
	all := judge.Health{Services: []string{"broken", "working", "changed", "web"}, Domains: []string{"new.test", "served.test"}, OnEveryProxy: true}
	all.Sites = []string{"served.test", "new.test"}
	require.Equal(t, all, Make(f, Intent{Verb: Deploy}).Health)
	require.Equal(t, []string{"changed"}, Make(f, Intent{Verb: Stop}).Health.Services, "the others may need the database")
	f.Restarts = []string{"broken", "working"}
	require.Equal(t, []string{"working", "changed"}, Make(f, Intent{Verb: Rotate}).Health.Services)
	require.Contains(t, Make(f, Intent{Verb: Restart}).Health.Services, "broken")
}

func TestTheProxyStartsAfterTheApplicationHasGivenUpItsPort(t *testing.T) {
	f := change(list(service("web", "1", "ports", `[{"target":8080,"published":"80","protocol":"tcp"}]`)), list(site("a.test")))
	f.Proxy = Proxy{Nodes: []string{"n1"}, IsManaged: true}
	require.Equal(t, []Action{RollOut, StartProxy}, actionsOf(Make(f, Intent{})))
	f.Proxy.Nodes = []string{"n2"}
	require.Equal(t, []Action{StartProxy, RollOut}, actionsOf(Make(f, Intent{})))
}
