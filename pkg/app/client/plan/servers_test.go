package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func clientOf(name, database, password string) Service {
	return service(name, "1", "environment", `{"DB_HOST":"db","DB_NAME":"`+database+`","DB_PASSWORD":"`+password+`"}`).joining("data").from("php:8")
}

func sharedDatabase(image string) Service { return service("db", image).keeping(rows).joining("data") }

func TestANewClientOfAnotherApplicationsServer(t *testing.T) {
	live := clientOf("web", "notes", "a")
	deploy := func(now, wanted []Service) Facts {
		f := change(now, wanted).with(beside("board", sharedDatabase("1"))).with(beside("notes", live))
		f.Fellows = map[string][]project.Service{"notes": {live.Service}}
		return f
	}
	twin, apart := deploy(nil, list(live)), list(clientOf("web", "staging", "a"))
	require.Equal(t, []string{"notes"}, twin.FellowClients())
	require.Equal(t, []string{"shop: uses service db of board on the network data from now on"}, twin.ServerNotes())
	require.Len(t, textsOf(twin, DataOfTwin), 1)
	require.Contains(t, textsOf(twin, DataOfTwin)[0], "shop uses service db of board in the same way as notes does, so it can change the data of notes")
	require.Equal(t, Consent{Asks: true, Risk: "lets shop change the data of notes"}, Make(twin, Intent{Verb: Deploy}).Consent(Intent{Verb: Deploy}))
	require.Len(t, textsOf(deploy(nil, list(clientOf("site", "notes", "b"))), DataOfTwin), 1, "the same image and database")
	require.Len(t, textsOf(deploy(apart, list(live)), DataOfTwin), 1, "a later change of the database")
	require.Len(t, textsOf(twin.with(func(f *Facts) { f.Fellows = nil }), DataOfTwin), 1, "a deployer")
	require.Empty(t, textsOf(deploy(nil, apart), DataOfTwin))
	require.Empty(t, textsOf(deploy(list(live), list(live)), DataOfTwin))
	require.Empty(t, deploy(list(live), list(live)).ServerNotes())
}

func TestAnotherApplicationsServerIsNeitherSavedNorRestored(t *testing.T) {
	now := list(clientOf("web", "notes", "new"))
	f := change(now, now).with(beside("board", sharedDatabase("1")))
	const subject = "shop: uses service db of board on the network data; the data there belongs to the backups of board, and "
	require.Equal(t, []string{subject + "is not saved now"}, f.with(func(f *Facts) { f.Saves = []string{"web"} }).ServerNotes())
	f.Arrivals = []Arrival{{Service: "web", Origin: "snapshot 1"}}
	require.Equal(t, []string{subject + "stays as it is"}, f.ServerNotes())

	require.Empty(t, risksOfServers(f, Intent{Verb: Restore}))
	f.Wanted.Services = list(clientOf("web", "notes", "old"))
	outdated := Risk{Kind: LoginOutdated, Service: "web", Object: "DB_PASSWORD", Detail: "service db of board"}
	require.Contains(t, Make(f, Intent{Verb: Restore}).Risks, outdated)
	require.Contains(t, outdated.Text(advice.Words{}, "shop"), "--data-only")
}

func TestTheClientsOfATouchedService(t *testing.T) {
	db, web := sharedDatabase("1"), clientOf("web", "shop", "a")
	to := func(wanted ...Service) Facts {
		f := change(list(db, web), wanted).with(beside("notes", clientOf("web", "notes", "a")))
		f.WorkingClients = map[string]judge.Health{}
		for _, name := range f.TouchedClients() {
			f.WorkingClients[name] = judge.Health{Services: []string{"web"}}
		}
		return f
	}
	notes := Client{Application: "notes", Health: judge.Health{Services: []string{"web"}}}
	require.Empty(t, Make(to(db, clientOf("web", "shop", "b")), Intent{Verb: Deploy}).Clients)

	replaced := to(sharedDatabase("2"), web).planning("n1", "db", project.Step{Action: project.Replace, Downtime: true})
	require.Equal(t, []Client{notes}, Make(replaced, Intent{Verb: Deploy}).Clients)
	require.Equal(t, []string{"service db is down for a while, also for notes, which uses it as db on the network data"}, textsOf(replaced, Downtime))

	notes.IsExcused = true
	require.Equal(t, []Client{notes}, Make(to(db.stopped(), web), Intent{Verb: Stop}).Clients)
	require.Equal(t, []string{"service db stops, and stays down; web may fail without it"}, textsOf(to(db.stopped(), web), ServiceStopped))
}

func TestAMoveInNamesTheClientsOnTheOldHost(t *testing.T) {
	f := change(nil, list(sharedDatabase("1")))
	f.Old = &OldProject{Host: "old", Name: "board", IsActive: true}
	f.Old.Members = []project.Member{sharedDatabase("1").Member("board"), clientOf("web", "notes", "a").Member("notes"), clientOf("app", "board", "a").Member("board")}
	require.Equal(t, []string{"while service db is stopped on old, it is also down there for notes, which uses it as db on the network data"}, textsOf(f, OldClientsLose))
}

func TestACopyInheritsLabels(t *testing.T) {
	f := change(nil, list(service("web", "1", "labels", staffLabels).serving("b.test", "ann")))
	require.NotEmpty(t, f.Translations())
	f.Proxy.Others = []string{"a.test"}
	require.Empty(t, f.Translations())

	const unseen = `{"traefik.http.routers.a.rule": "Host(\"a.test\")", "traefik.http.routers.a.middlewares": "staff@docker"}`
	f = change(nil, list(service("web", "1", "labels", unseen).serving("b.test", "ann")))
	require.NotEmpty(t, risksOfOldProxies(f))
	f.CopyOf = "live"
	require.Empty(t, risksOfOldProxies(f))
}
