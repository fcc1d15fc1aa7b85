package plan

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// joining puts a service on networks. A network is external, unless its name ends with _default.
func (s Service) joining(networks ...string) Service {
	joined, defined := map[string]struct{}{}, map[string]json.RawMessage{}
	for _, name := range networks {
		joined[name] = struct{}{}
		defined[name], _ = json.Marshal(project.Resource{Name: name, External: !strings.HasSuffix(name, "_default")})
	}
	text, _ := json.Marshal(joined)
	projecttest.Set(&s.Service, "networks", json.RawMessage(text))
	s.Resources = project.Resources{"networks": defined}
	return s
}

// beside puts another application on the node n1.
func beside(application string, services ...Service) func(*Facts) {
	return func(f *Facts) {
		members := f.Neighbours["n1"]
		for _, s := range services {
			members = append(members, s.Member(application))
		}
		f.Neighbours = map[string]neighbours.Node{"n1": members}
	}
}

func TestNamesThatMislead(t *testing.T) {
	web, db, api := service("web", "1"), service("db", "1").keeping(rows), service("api", "1")
	caller := service("web", "1", "environment", `{"API":"http://api/v1"}`)
	linked := service("web", "1", "links", `["db"]`)
	qualified := service("api", "1", "environment", `{"URL":"http://web.shop_default:8080"}`)
	proxy := service("proxy", "1", "command", `["--to", "web:8080"]`)
	told := func(host string) Service {
		return service("web", "1", "environment", `{"DB_HOST":"`+host+`"}`, "depends_on", `{"db":{"condition":"service_started"}}`)
	}
	named := service("db", "1", "container_name", `"shop-db"`).keeping(rows)
	const own, early, late, theirs = "shop_default", "proxy", "web-net", "blog_default"
	for name, c := range map[string]struct {
		shop, blog        []Service
		misled, ambiguous int
	}{
		"twins on one network":       {shop: list(web.joining(early), db.joining(early)), blog: list(web.joining(early), db.joining(early)), misled: 2},
		"two sites behind one proxy": {shop: list(web.joining(early, own), db.joining(own)), blog: list(web.joining(early, theirs), db.joining(theirs))},
		"two sites with all on it":   {shop: list(web.keeping(cache).joining(early), db.joining(early)), blog: list(web.joining(early), api.joining(early))},
		"their db comes first":       {shop: list(web.joining(early, own), db.joining(own)), blog: list(db.joining(early)), misled: 1},
		"their db comes second":      {shop: list(web.joining(late, own), db.joining(own)), blog: list(db.joining(late)), ambiguous: 1},
		"our db is on another node":  {shop: list(web.joining(late, own), db.joining(own).on("n2")), blog: list(db.joining(late)), misled: 1},
		"their db is stopped":        {shop: list(web.joining(early), db.joining(early)), blog: list(db.joining(early).stopped())},
		"we mislead only them":       {shop: list(db.joining("apps")), blog: list(web.joining("apps", theirs), db.joining(theirs)), misled: 1},
		"a link has one target":      {shop: list(linked.joining(early), db.joining(early)), blog: list(db.joining(early))},
		"a name with its network":    {shop: list(qualified.joining(early, own), web.joining(own)), blog: list(web.joining(early))},
		"a server without data":      {shop: list(caller.joining(early), api.joining(early)), blog: list(api.joining(early)), ambiguous: 1},
		"a server before a database": {shop: list(caller.joining(early), api.joining(early)), blog: list(api.joining(early, theirs), db.joining(theirs)), misled: 1},
		"a client with data":         {shop: list(api.keeping(cache).joining(early), db.joining(early)), blog: list(db.joining(early)), misled: 1},
		"a database that is shared":  {shop: list(web.joining(early)), blog: list(web.joining(early), db.joining(early))},
		"their proxy names web":      {shop: list(web.joining(early)), blog: list(proxy.joining(early), web.joining(early)), ambiguous: 1},
		"a container's name":         {shop: list(told("shop-db").joining(early), named.joining(early)), blog: list(db.joining(early))},
		"a db with its network":      {shop: list(told("db.shop_default").joining(early, own), db.joining(own)), blog: list(db.joining(early))},
		"an unused container name":   {shop: list(told("db").joining(early), named.joining(early)), blog: list(db.joining(early)), misled: 1},
		"a network as the mode":      {shop: list(service("cron", "1", "network_mode", `"proxy"`, "command", `["db:5432"]`), db.joining(early)), blog: list(db.joining(early)), misled: 1},
		"an alias":                   {shop: list(aliased(api.joining(early), early, "DB")), blog: list(web.joining(early), db.joining(early)), misled: 1},
	} {
		f := change(nil, c.shop).with(beside("blog", c.blog...))
		require.Len(t, textsOf(f, WritesMisled), c.misled, name)
		require.Len(t, textsOf(f, NameAmbiguous), c.ambiguous, name)
		for _, verb := range []Verb{Deploy, Rollback, Restore, Move, Start, Stop, Scale} {
			i := Intent{Verb: verb}
			require.Equal(t, c.misled > 0, strings.Contains(Make(f, i).Consent(i).Risk, "wrong server"), "%s: %s", name, verb)
		}
		require.Empty(t, textsOf(change(c.shop, c.shop).with(beside("blog", c.blog...)), WritesMisled), "%s: it is so already", name)
	}
}

func aliased(s Service, network, alias string) Service {
	projecttest.Set(&s.Service, "networks", json.RawMessage(`{"`+network+`":{"aliases":["`+alias+`"]}}`))
	return s
}

func TestANewServerTakesTheClientsOfAThirdApplication(t *testing.T) {
	client := service("web", "1", "environment", `{"DB_HOST":"db"}`).joining("a", "b")
	f := change(nil, list(service("db", "1").joining("a"))).with(beside("blog", client)).with(beside("infra", service("db", "1").joining("b")))
	texts := textsOf(f, WritesMisled)
	require.Len(t, texts, 1)
	require.Contains(t, texts[0], "for service web of blog, the name db leads to service db of shop on the network a")
}

func TestAServiceIsTakenFromAnotherApplication(t *testing.T) {
	db, web := service("db", "1").joining("data"), service("web", "1").joining("data")
	blog := beside("blog", service("web", "1", "environment", `{"URL":"postgres://me:12345@db/blog"}`).joining("data"))
	for name, wanted := range map[string][]Service{
		"removed with all": nil,
		"removed":          list(web),
		"stopped":          list(web, db.stopped()),
		"renamed":          list(web, service("pg", "1").joining("data")),
		"moved":            list(web.on("n2"), db.on("n2")),
		"off the network":  list(web, db.joining("shop_default")),
	} {
		f := change(list(web, db), wanted)
		require.Equal(t, []string{"service db is taken away from blog, which uses it as db on the network data"}, textsOf(f.with(blog), ServiceTaken), name)
		require.Equal(t, []string{"service db is taken away from wiki, which may use it on the network data"}, textsOf(f.with(beside("wiki", web)), ServiceTaken), name)
	}
	keepsName := aliased(service("pg", "1").joining("data"), "data", "db")
	require.Empty(t, textsOf(change(list(web, db), list(keepsName)).with(blog), ServiceTaken))

	restore := change(list(db), list(db)).with(blog)
	require.Empty(t, textsOf(restore, OthersDataReplaced))
	restore.Arrivals = []Arrival{{Service: "db", Origin: "snapshot 1"}}
	require.Equal(t, []string{"the data of service db is also replaced for blog, which uses it as db on the network data"}, textsOf(restore, OthersDataReplaced))
}

func TestACopySharesNoNetworkWithItsOrigin(t *testing.T) {
	web := service("web", "1")
	together, apart := list(web.joining("front")), list(web.joining("front-staging"))
	choice, origin := RestoreChoice{}, state("a", together...)
	require.ErrorContains(t, choice.CheckApart(state("b", together...), origin, false), "both are on the network front")
	require.NoError(t, choice.CheckApart(state("b", apart...), origin, false))
	require.NoError(t, choice.CheckApart(state("b", together[0].on("n2")), origin, false))
	require.NoError(t, choice.CheckApart(state("b", together...), origin, true), "an origin that was removed is on no network")

	inMode := func(mode string) Service { return service("web", "1", "network_mode", `"`+mode+`"`) }
	require.ErrorContains(t, choice.CheckApart(state("b", inMode("front")), origin, false), "both are on the network front")
	for mode, meets := range map[string]bool{"host": true, "container:vpn": true, "none": false, "bridge": false, "service:db": false} {
		err := choice.CheckApart(state("b", inMode(mode)), state("a", inMode(mode)), false)
		require.Equal(t, meets, err != nil, mode)
	}

	later := change(apart, together).with(beside("live", together[0].stopped()))
	require.NoError(t, Make(later, Intent{Verb: Deploy}).Refusal)
	require.Empty(t, textsOf(later, CopyMet))
	ofOrigin := later.with(func(f *Facts) { f.Copies = []string{"live"} })
	require.Len(t, textsOf(ofOrigin, CopyMet), 1, "an origin that joins its copy is warned")
	require.NoError(t, Make(ofOrigin, Intent{Verb: Deploy}).Refusal)
	later.CopyOf = "live"
	require.ErrorContains(t, Make(later, Intent{Verb: Deploy, Yes: true}).Refusal, "service web is on the network front of n1")
}
