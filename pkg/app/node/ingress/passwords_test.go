package ingress

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	groupkeys "github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

type recordedResponse struct {
	dns.ResponseWriter
	port uint16
}

func (r *recordedResponse) WriteMsg(m *dns.Msg) error {
	r.port = m.Answer[0].(*dns.SRV).Port
	return nil
}

func shopRoute(host string, login project.SiteLogin) project.Route {
	return project.Route{Host: host, Service: "web", Upstream: "shop-web", Container: "shop-web-", SiteSettings: project.SiteSettings{Login: login}}
}

// changing returns a proxy that sees a rollout from one route to another, and a container on the port 62000.
func changing(from, to project.Route, phase rollout.Phase) *proxy {
	stable := rollout.Revision{Number: 1, Services: []project.Placement{{Name: "web"}}, Routes: []project.Route{from}}
	target := rollout.Revision{Number: 2, Services: stable.Services, Routes: []project.Route{to}}
	p := &proxy{}
	p.cluster.groups = map[string]rollout.Group{"shop": {Revisions: []rollout.Revision{stable, target}}}
	p.cluster.rollouts = map[string]rollout.Rollout{"shop": {Stable: stable, Target: target, Phase: phase}}
	p.cluster.nodes = map[string]registry.Node{"n1": {Name: "n1", Address: netip.MustParseAddr("192.0.2.1")}}
	p.cluster.instances = map[string]service.Instance{"shop-web/n1/shop-web-1": {Service: "shop-web", Node: "n1", ID: "shop-web-1", Port: 62000, Protocol: service.TCP}}
	return p
}

func TestASiteIsLockedWhileEitherRevisionHasAPassword(t *testing.T) {
	login := project.SiteLogin{User: "team", ID: "1"}
	open, locked := shopRoute("shop.test", project.SiteLogin{}), shopRoute("shop.test", login)
	for _, phase := range []rollout.Phase{rollout.Rolling, rollout.Reverting} {
		for _, routes := range [][2]project.Route{{open, locked}, {locked, open}, {open, shopRoute("z.test", login)}, {open, open}} {
			v := &changing(routes[0], routes[1], phase).cluster
			resolve := func(name string) uint16 {
				var response recordedResponse
				v.ServeDNS(&response, new(dns.Msg).SetQuestion(name+upstreamZone, dns.TypeSRV))
				return response.port
			}
			sites, _, _ := v.sites("n1")
			wantsLock := !routes[0].Equal(routes[1])
			require.Equal(t, wantsLock, sites[0].settings.Login == login, routes)
			require.Equal(t, wantsLock, resolve("shop.test") == nowhere().Port(), "a config without the password")
			require.EqualValues(t, 62000, resolve(lockedLabel+"shop.test"))
			require.Equal(t, wantsLock, strings.Contains(string(render(sites[:1], account{}, forwardWithoutNoded, nil)), "http_basic"))
		}
	}
}

func TestAHashOutlivesTheStoreAndStaysTheSame(t *testing.T) {
	hash, file := "$2a$10$"+strings.Repeat("a", 53), filepath.Join(t.TempDir(), copyFile)
	round := func(p *proxy) site {
		sites, _, _ := p.cluster.sites("n1")
		p.findHashes(t.Context(), sites)
		return sites[0]
	}
	route := shopRoute("shop.test", project.SiteLogin{User: "team", ID: "1"})
	p, booted := changing(route, route, rollout.Rolling), &proxy{}
	p.cluster.hashes = map[string]string{string(groupkeys.Password("shop", "1")): hash}
	require.NoError(t, os.WriteFile(file, p.cluster.encodeCopy(), 0o600))
	booted.cluster.readCopy(file)
	require.Equal(t, hash, round(booted).hash)
	for _, bad := range []string{"{env.HOME}", strings.Replace(hash, "10", "31", 1), hash[:57] + "{a}"} {
		p.cluster.hashes = map[string]string{string(groupkeys.Password("shop", "1")): bad}
		require.Error(t, round(p).closed, bad)
	}

	route = shopRoute("shop.test", project.SiteLogin{User: "team", Secret: "door"})
	p = changing(route, route, rollout.Rolling)
	p.Root = local.Root(t.TempDir())
	require.NoError(t, os.MkdirAll(p.Root.Path(local.SecretsDir), 0o700))
	require.NoError(t, os.WriteFile(p.Root.Path(local.SecretsDir+"/door"), []byte("sesame\r\n"), 0o600))
	first := round(p)
	require.True(t, isHash(first.hash))
	require.Equal(t, first, round(p))
	require.Empty(t, p.forDisk([]site{first}, nil), "a watcher")
	require.NotContains(t, string(p.cluster.encodeCopy()), first.hash)
	require.NoError(t, os.WriteFile(p.Root.Path(local.SecretsDir+"/door"), []byte("\n"), 0o600))
	require.ErrorContains(t, round(p).closed, "the password is empty")
}

func TestACaddyThatMissesAPasswordDoesNotResume(t *testing.T) {
	p := proxy{caddy: caddy{runDir: t.TempDir()}}
	saved := filepath.Join(p.caddy.runDir, p.account.ConfigDir(), savedConfig)
	open, other := []site{{Route: project.Route{Host: "shop.test"}}}, []site{{Route: project.Route{Host: "blog.test"}}}
	locked := []site{{Route: open[0].Route, isLocked: true}}
	for _, round := range [][2][]site{{open, other}, {locked, locked}} {
		require.NoError(t, p.saveRoutes(round[0], nil, nil))
		require.Error(t, p.saveRoutes(round[1], nil, notRunning()))
		require.FileExists(t, saved)
	}
	require.NoError(t, p.saveRoutes(open, nil, nil))
	require.Error(t, p.saveRoutes(locked, nil, notRunning()))
	require.NoFileExists(t, saved)
}

func TestADeployersSettingsCloseOnlyItsOwnSite(t *testing.T) {
	for _, settings := range []string{`{"redirect":"{env.HOME}.test"}`, `{"login":{"user":"{env.HOME}"}}`, `{"trusted":[""]}`, `{"trusted":["{env.HOME}"]}`, `{"later":1}`} {
		var route project.Route
		stored := fmt.Sprintf(`{"host":"shop.test","upstream":%q,"container":"locked:web-"}`, "web "+settings)
		require.NoError(t, json.Unmarshal([]byte(stored), &route))
		sites, _, _ := changing(route, route, rollout.Rolling).cluster.sites("n1")
		require.Equal(t, []object{respond(503)}, handlersOf(sites[0], forward(sites[0])), settings)
	}
}

func TestANameMayLeadToATrustedProxy(t *testing.T) {
	cdn, node := netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("198.51.100.2")
	s := site{settings: project.SiteSettings{Trusted: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}}}
	members := []member{{Node: registry.Node{Name: "n2", Address: node}}}
	ended, cancel := context.WithCancel(t.Context())
	cancel() // so that no challenge is sent
	ask := func(address netip.Addr) echo { return s.echoOf(ended, address, members, "") }
	way := judgeWay([]netip.Addr{cdn}, members, project.Way{Proven: []netip.Addr{node}}, ask)
	require.Equal(t, project.Way{Proven: []netip.Addr{cdn}}, way)
	require.False(t, s.isBehindProxyAt(node, members))
	require.False(t, s.isBehindProxyAt(netip.MustParseAddr("192.0.2.1"), members))
}

func TestASiteWhosePasswordRelease060HasDroppedStaysClosed(t *testing.T) {
	route := shopRoute("shop.test", project.SiteLogin{})
	route.NeedsLogin = true
	p := changing(route, route, rollout.Rolling)
	sites, _, _ := p.cluster.sites("n1")
	p.findHashes(t.Context(), sites)
	require.ErrorContains(t, sites[0].closed, "has lost its password")
}
