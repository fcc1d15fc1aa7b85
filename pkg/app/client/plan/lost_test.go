package plan

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhatARescueDoes(t *testing.T) {
	now := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	named := func(name string, s StrandedService) StrandedService {
		s.Service = name
		return s
	}
	db := named("db", StrandedService{IsLost: true, HasBackups: true, LastGood: now.Add(-time.Hour)})
	partial := db
	partial.Unsaved = []string{"logs"}
	cache := named("cache", StrandedService{IsLost: true, Unsaved: []string{"cache"}})
	unrecorded := named("db", StrandedService{IsLost: true, HasBackups: true})
	sharer, files := named("worker", StrandedService{IsLost: true}), named("files", StrandedService{HasSurvived: true})
	web := named("web", StrandedService{HasNoNode: true})
	for name, c := range map[string]struct {
		services          []StrandedService
		givenUp           string
		verb              Verb
		named, empty      []string
		refusal, sentence string
	}{
		"saved data":          {services: []StrandedService{db, sharer, web}, verb: Restore, named: []string{"db"}, sentence: "a backup on record that is 1h old"},
		"a survivor":          {services: []StrandedService{db, files}, verb: Restore, named: []string{"db"}, sentence: "the data of files stays as it is now, and may not fit"},
		"restored already":    {services: []StrandedService{files}, sentence: "nothing to restore"},
		"no data":             {services: []StrandedService{web}, verb: Resettle, named: []string{"web"}},
		"no backup":           {services: []StrandedService{db, cache}, refusal: "--empty-volumes shop/cache"},
		"another's consent":   {services: []StrandedService{cache}, givenUp: "blog", refusal: "--empty-volumes shop/cache"},
		"a part has none":     {services: []StrandedService{partial}, refusal: "no backup has logs"},
		"that is given up":    {services: []StrandedService{partial}, givenUp: "shop/db", verb: Restore, named: []string{"db"}, sentence: "db starts without logs"},
		"only what has none":  {services: []StrandedService{db, sharer, cache}, givenUp: "shop", verb: Restore, named: []string{"db"}, empty: []string{"cache"}},
		"all is given up":     {services: []StrandedService{cache, web}, givenUp: "shop", verb: Resettle, named: []string{"cache", "web"}, empty: []string{"cache"}},
		"backups are gone":    {services: []StrandedService{db, sharer}, givenUp: "shop/db", verb: Resettle, named: []string{"db", "worker"}, empty: []string{"db", "worker"}},
		"no record of backup": {services: []StrandedService{unrecorded}, givenUp: "shop", verb: Restore, named: []string{"db"}, sentence: "no backup on record"},
	} {
		t.Run(name, func(t *testing.T) {
			r := Stranded{Name: "shop", Services: c.services}.Recovery([]string{c.givenUp})
			if c.refusal != "" {
				require.ErrorContains(t, r.Refusal(), c.refusal)
				return
			}
			require.NoError(t, r.Refusal())
			i, isNeeded := r.Intent("n2")
			require.Equal(t, c.verb != "", isNeeded)
			require.Equal(t, c.verb, i.Verb)
			require.Equal(t, c.named, i.Services)
			require.Equal(t, c.empty, i.Overrides.EmptyVolumes)
			require.Contains(t, strings.Join(r.Lines("n2", now), "\n"), c.sentence)
		})
	}
}

func TestPerNodeVolumesOfTheOnlyNodeNeedConsentFirst(t *testing.T) {
	a := Stranded{Name: "shop", Services: []StrandedService{{WasPerNode: true, Unsaved: []string{"cache"}}}}
	require.True(t, a.Recovery(nil).StartsByItself())
	require.False(t, a.Recovery([]string{"shop"}).StartsByItself())
}

func TestServersComeBackBeforeTheirClients(t *testing.T) {
	on := func(application, service string, uses ...string) Stranded {
		m := project.Member{Application: application, Service: service, Uses: uses, Endpoints: []project.Endpoint{{Network: "shared", Names: []string{service}}}}
		return Stranded{Name: application, Services: []StrandedService{{Member: m}}}
	}
	ordered, needs := InOrderOfNeed([]Stranded{on("blog", "web", "api"), {Name: project.ProxyGroup}, on("core", "api", "db", "web"), on("store", "db")})
	var names []string
	for _, a := range ordered {
		names = append(names, a.Name)
	}
	require.Equal(t, []string{project.ProxyGroup, "store", "core", "blog"}, names)
	require.Equal(t, []string{"core"}, needs["blog"])
}

func TestTheRecordsDecideWhetherWrittenFilesAreLost(t *testing.T) {
	saved, files := time.Unix(1, 0), []string{"./settings.json"}
	restored := StrandedService{IsLost: true, HasNoDataNode: true, HasBackups: true, LastGood: saved}
	for name, c := range map[string]struct {
		known WrittenFiles
		want  StrandedService
	}{
		"nothing is written":             {},
		"only a backup knows":            {WrittenFiles{Saved: saved}, restored},
		"release 0.8.0 has restored":     {known: WrittenFiles{Saved: saved, SeemsPlaced: true}},
		"a node has paid":                {known: WrittenFiles{Saved: saved, Recorded: files, IsPaid: true}},
		"a later revision has not paid":  {WrittenFiles{Saved: saved, SeemsPlaced: true, IsOwed: true}, restored},
		"it has moved to the lost node":  {WrittenFiles{Saved: saved, SeemsPlaced: true, Recorded: files}, restored},
		"only the record knows of files": {WrittenFiles{Recorded: files}, StrandedService{IsLost: true, HasNoDataNode: true, Unsaved: files}},
	} {
		require.Equal(t, c.want, c.known.Of(StrandedService{}), name)
	}
}
