package plan

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/internal/oldproxy"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const staffLabels = `{"traefik.http.routers.a.rule": "Host(\"a.test\")", "traefik.http.routers.a.middlewares": "staff",
	"traefik.http.services.a.loadbalancer.server.port": "80", "traefik.http.middlewares.staff.basicauth.users": "ann:hash"}`

func (s Service) serving(host, user string) Service {
	route := project.Route{Host: host, Service: s.Name, Port: 80, SiteSettings: project.SiteSettings{Login: project.SiteLogin{User: user}}}
	s.Routes = []project.Route{route}
	return s
}

func (s Service) below(prefix string, strips bool) Service {
	route := s.Routes[0]
	route.SiteSettings = project.SiteSettings{Prefix: prefix, StripsPrefix: strips}
	s.Routes = []project.Route{route}
	return s
}

// hook is a service of which Traefik serves one path.
func hook() Service {
	return service("web", "1", "labels", `{"traefik.http.routers.a.rule": "Host(\"a.test\") && PathPrefix(\"/hook\")"}`)
}

func (s Service) from(image string) Service {
	s.Images = []project.Image{{Name: image, Pinned: "it@sha256:1"}}
	return s
}

func TestAnotherProxysPasswordLapsesOnce(t *testing.T) {
	behind, bare := service("web", "1", "labels", staffLabels), service("web", "1")
	open := behind.serving("a.test", "")
	filtered := service("web", "1", "labels", strings.Replace(staffLabels, "basicauth.users", "ipallowlist.sourcerange", 1))
	unseen := service("web", "1", "labels", strings.Replace(staffLabels, `"staff"`, `"staff@file\u001b"`, 1))
	movesIn := func(f *Facts) { f.Old = &OldProject{Containers: state("old", behind).containers()} }
	front := service("front", "1", "labels", staffLabels)
	admin := service("admin", "1", "labels", strings.Replace(staffLabels, `)"`, `) && PathPrefix(\"/admin\")"`, 1))
	gate := func(f *Facts) {
		f.Old = &OldProject{Containers: []oldproxy.Container{{Labels: front.DeclaredLabels()}}}
	}
	lapses := []Risk{{Kind: OldPasswordLapses, Object: "a.test", Detail: "Traefik's middleware staff"}}
	for name, test := range map[string]struct {
		facts Facts
		want  []Risk
	}{
		"first deploy":            {change(nil, list(open)), lapses},
		"labels for Swarm":        {change(nil, list(service("web", "1", "deploy", `{"labels": `+staffLabels+`}`).serving("a.test", ""))), lapses},
		"labels deleted":          {change(list(behind), list(bare.serving("a.test", ""))), lapses},
		"service renamed":         {change(list(behind), list(service("site", "1").serving("a.test", ""))), lapses},
		"labels on the old host":  {change(nil, list(bare.serving("a.test", ""))).with(movesIn), lapses},
		"move after a rehearsal":  {change(list(open), list(open)).with(movesIn), lapses},
		"a service in front":      {change(nil, list(front, bare.serving("a.test", ""))), lapses},
		"a project in front":      {change(nil, list(bare.serving("a.test", ""))).with(gate), lapses},
		"another's name":          {change(nil, list(bare.serving("b.test", ""))).with(gate), nil},
		"another's path":          {change(nil, list(admin, bare.serving("a.test", ""))), nil},
		"the same path":           {change(nil, list(hook().serving("a.test", "").below("/hook", false))), nil},
		"more than its path":      {change(nil, list(hook().serving("a.test", ""))), []Risk{{Kind: OldGuardMayLapse, Object: "a.test", Detail: "Traefik's limit to the path /hook"}}},
		"later deploy":            {change(list(open), list(open)), nil},
		"our password":            {change(nil, list(behind.serving("a.test", "ann"))), nil},
		"still behind that proxy": {change(nil, list(behind)), nil},
		"another name":            {change(list(open), list(behind.serving("b.test", ""))), []Risk{{Kind: OldPasswordLapses, Object: "b.test", Detail: lapses[0].Detail}}},
		"filter":                  {change(nil, list(filtered.serving("a.test", "ann"))), []Risk{{Kind: OldFilterLapses, Object: "a.test", Detail: lapses[0].Detail}}},
		"defined elsewhere":       {change(nil, list(unseen.serving("a.test", ""))), []Risk{{Kind: OldGuardMayLapse, Object: "a.test", Detail: "Traefik's middleware staff@file?"}}},
	} {
		require.ElementsMatch(t, test.want, risksOfOldProxies(test.facts), name)
	}
	deploy := Intent{Verb: Deploy}
	p := Make(change(nil, list(open)), deploy)
	require.Equal(t, lapses, p.Risks)
	require.Equal(t, Consent{Asks: true, Risk: "serves a.test without the protection that its other proxy had"}, p.Consent(deploy))
}

func TestLinesArePrintedWhenOurProxyTakesOver(t *testing.T) {
	behind, traefik := service("web", "1", "labels", staffLabels), service("proxy", "1").from("docker.io/traefik:v3@sha256:1")
	open := behind.serving("a.test", "")
	serves := func(f *Facts) { f.Proxy.IsServing, f.Proxy.IsManaged = true, true }
	hasRival := func(f *Facts) { f.Proxy.Rivals = []oldproxy.Proxy{oldproxy.Traefik} }
	movesIn := func(f *Facts) { f.Old = &OldProject{} }
	for name, f := range map[string]Facts{
		"without the password": change(nil, list(open)),
		"moves in":             change(nil, list(behind)).with(movesIn),
		"Traefik leaves":       change(list(behind, traefik), list(behind)).with(serves),
	} {
		require.Equal(t, []string{
			"https: these lines do for service web what its settings for Traefik did:",
			"    x-corebox:", `      https: "a.test:80"`, `      https-auth: {user: "ann", password: "${SITE_PASSWORD}"}`,
		}, f.Translations(), name)
	}
	for name, f := range map[string]Facts{
		"has the path":          change(nil, list(hook().serving("a.test", "").below("/hook", false))),
		"has the lines":         change(nil, list(behind.serving("a.test", "ann"))),
		"later deploy":          change(list(open), list(open)),
		"no proxy of ours":      change(nil, list(behind)),
		"Traefik comes along":   change(nil, list(behind, traefik)).with(movesIn),
		"Traefik runs here too": change(nil, list(behind)).with(movesIn).with(hasRival),
	} {
		require.Empty(t, f.Translations(), name)
	}
	require.NotEmpty(t, change(nil, list(hook().serving("a.test", "").below("/hook", true))).Translations(), "Traefik has not stripped it")
}

func TestNoLinesForAServiceThatStripsItsPrefixAlready(t *testing.T) {
	api := service("api", "1", "labels", `{"traefik.http.routers.a.rule": "Host(\"a.test\") && PathPrefix(\"/api\")",
		"traefik.http.routers.a.middlewares": "strip", "traefik.http.middlewares.strip.stripprefix.prefixes": "/api"}`).serving("a.test", "")
	require.Empty(t, change(nil, list(api.below("/api", true))).Translations())
	require.NotEmpty(t, change(nil, list(api.below("/api", false))).Translations())
}
