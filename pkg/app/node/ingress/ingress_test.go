package ingress

import (
	"crypto/x509"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

func TestOnlyTheGroupsOwnContainersGetItsRequests(t *testing.T) {
	var v view
	require.Empty(t, v.upstreams("shop.test"))
	r := rollout.Revision{
		Number: 1, Services: []project.Placement{{Name: "web", DataNode: project.DataNode{Node: "n1"}}},
		Routes: []project.Route{{Host: "shop.test", Service: "web", Upstream: "shop-web", Container: "shop-web-"}, {Host: "{env.HOME}.test"}},
	}
	v.groups = map[string]rollout.Group{"shop": {Revisions: []rollout.Revision{r}}}
	v.rollouts = map[string]rollout.Rollout{"shop": {Target: r, Stable: r}}
	v.nodes = map[string]registry.Node{"n1": {Name: "n1", Address: netip.MustParseAddr("192.0.2.1")}, "n2": {Name: "n2", Address: netip.MustParseAddr("192.0.2.2")}}
	v.instances = map[string]service.Instance{}
	register := func(writer, node, id string) {
		v.instances["shop-web/"+writer+"/"+id] = service.Instance{Service: "shop-web", Node: node, ID: id, Port: 40000, Protocol: service.TCP}
	}
	register("n2", "n2", "shop-web-1")
	register("n2", "n1", "shop-web-2")
	register("n1", "n1", "blog-web-1")
	require.Equal(t, []netip.AddrPort{nowhere()}, v.upstreams("shop.test"))
	register("n1", "n1", "shop-web-1")
	require.Equal(t, []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:40000")}, v.upstreams("shop.test"))

	sites, _, _ := v.sites("n1")
	config := string(render(sites, account{}, forward, nil))
	require.Contains(t, config, `"automate":["shop.test"]`)
	require.NotContains(t, config, "env.HOME")
}

func TestTheResolverIgnoresARequestThatEndsAfterItsHeader(t *testing.T) {
	whole, err := new(dns.Msg).SetQuestion("shop.test"+upstreamZone, dns.TypeSRV).Pack()
	require.NoError(t, err)
	const headerSize = 12
	var request dns.Msg
	require.NoError(t, request.Unpack(whole[:headerSize]))
	require.NotPanics(t, func() { new(view).ServeDNS(nil, &request) })
}

func TestARouteHasOnePortOfOneService(t *testing.T) {
	route := project.Route{Port: 8080, Upstream: "web", Container: "shop-web-"}
	for _, c := range []struct {
		name, id string
		target   uint16
		want     bool
	}{
		{"web-8080", "shop-web-12:40000", 8080, true},
		{"web", "0123456789ab_shop-web-1:40000", 8080, true},
		{"web", "shop-web-1:40000", 0, true},
		{"web-9000", "shop-web-1:40000", 0, false},
		{"web", "shop-web-1:40000", 3000, false},
		{"web", "staging-shop-web-1:40000", 8080, false},
		{"web", "blog-preview_shop-web-1:40000", 8080, false},
		{"web", "beef_shop-web-1:40000", 8080, false},
		{"web", "shop-web-admin-1:40000", 8080, false},
	} {
		i := service.Instance{Service: c.name, ID: c.id, Target: c.target, Protocol: service.TCP}
		require.Equal(t, c.want, isBehind(route, i), c)
		i.Protocol = service.UDP
		require.False(t, isBehind(route, i), c)
	}
	route.Container = "front1"
	require.True(t, isBehind(route, service.Instance{ID: "front1:40000", Target: 8080, Protocol: service.TCP}))
}

func TestAFourthProxyAsksForNoCertificate(t *testing.T) {
	r := rollout.Revision{Number: 1, Services: []project.Placement{{Name: project.ProxyService}}, Routes: []project.Route{{Host: "shop.test"}}}
	v := view{keys: keys{
		groups:   map[string]rollout.Group{project.ProxyGroup: {Revisions: []rollout.Revision{r}}},
		rollouts: map[string]rollout.Rollout{project.ProxyGroup: {Target: r}},
		nodes:    map[string]registry.Node{"a": {Name: "a", Joined: time.Unix(1, 0)}, "b": {Name: "b"}, "c": {Name: "c"}, "d": {Name: "d"}},
	}}
	for node := range v.nodes {
		sites, _, _ := v.sites(node)
		require.Equal(t, node != "a", sites[0].usesACME(), node)
	}
}

func TestProxiesOrderANewNameInTurn(t *testing.T) {
	members := []member{{registry.Node{Name: "a"}, false}, {registry.Node{Name: "b"}, true}, {registry.Node{Name: "c"}, true}}
	now := time.Unix(1e9, 0)
	for node, waits := range map[string]bool{"b": false, "c": true} {
		p := proxy{Config: Config{Node: node}}
		sites := []site{{Route: project.Route{Host: "old.test"}}, {Route: project.Route{Host: "new.test"}}}
		p.holdBack(sites[:1], members, now)
		p.holdBack(sites, members, now)
		require.False(t, sites[0].waits, node)
		require.Equal(t, waits, sites[1].waits, node)
		p.holdBack(sites, members, now.Add(patience))
		require.False(t, sites[1].waits, node)
	}
}

func TestAWatcherSavesNoSecret(t *testing.T) {
	members := []member{{Node: registry.Node{Name: "replica", Replica: true}}, {Node: registry.Node{Name: "watcher"}}}
	sites := []site{{Route: project.Route{Host: "shop.test"}}, {Route: project.Route{Host: "own.test", Certificate: "own"}, pem: "key"}}
	require.Equal(t, sites, (&proxy{Config: Config{Node: "replica"}}).forDisk(sites, members))
	require.Equal(t, sites[:1], (&proxy{Config: Config{Node: "watcher"}}).forDisk(sites, members))
}

func TestChangedRecordsCauseOneNewOrder(t *testing.T) {
	p := proxy{diagnoses: map[string]string{"shop.test": "no record"}, rests: map[string]rest{}}
	for i, diagnosis := range []string{"no record", "leads here", "leads here", "no record"} {
		p.caddy.mustReload = false
		p.retry(t.Context(), site{Route: project.Route{Host: "shop.test"}}, diagnosis, time.Now())
		require.Equal(t, i == 1, p.caddy.mustReload, i)
	}
}

func TestANameOfAnotherServerLeavesTheCAsLimitForItsArrival(t *testing.T) {
	members := []member{{registry.Node{Name: "a"}, true}}
	shop := site{Route: project.Route{Host: "shop.test"}}
	for _, isBehindNAT := range []bool{false, true} {
		p := proxy{Config: Config{Node: "a"}, diagnoses: map[string]string{shop.Host: "elsewhere"}, rests: map[string]rest{}}
		start := time.Unix(1e9, 0)
		arrival := start.Add(time.Hour)
		var orders []time.Time
		waited := true
		for now := start; now.Before(arrival.Add(patience + 2*retryInterval)); now = now.Add(retryInterval) {
			sites := []site{shop}
			p.holdBack(nil, members, now) // the application is deleted, and deployed again
			p.holdBack(sites, members, now)
			if waited && !sites[0].waits {
				orders = append(orders, now)
			}
			waited = sites[0].waits
			hasArrived := !now.Before(arrival)
			if hasArrived && isBehindNAT {
				p.retry(t.Context(), shop, "at the NAT", now)
			}
			p.restUnless(func() bool { return hasArrived && !isBehindNAT }, shop.Host, members, now)
		}
		require.Len(t, orders, 4, "three in the first hour")
		require.WithinRange(t, orders[3], arrival, arrival.Add(patience+retryInterval))
	}
}

func TestDiagnoses(t *testing.T) {
	ours, other := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	members := []member{{registry.Node{Address: ours}, true}, {registry.Node{Address: other}, false}}
	require.Contains(t, explainAddresses(nil, members).Error(), "add a DNS record that leads to 192.0.2.1")
	require.Contains(t, explainAddresses([]netip.Addr{ours, other}, members).Error(), "the name leads to 192.0.2.2, and the proxy is at 192.0.2.1;")
	require.Contains(t, explainAddresses([]netip.Addr{ours}, members).Error(), "let it reach port 80")

	issued := time.Unix(1e9, 0)
	leaf := &x509.Certificate{NotBefore: issued, NotAfter: issued.AddDate(0, 0, 64)}
	require.Empty(t, describeAge(leaf, issued.AddDate(0, 0, 45)))
	require.Contains(t, describeAge(leaf, issued.AddDate(0, 0, 49)), "was not renewed")
}

func TestAWrongPortGetsNoRequestsBesideTheOldOneAndIsReported(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	wrong := netip.MustParseAddrPort(server.Listener.Addr().String())
	revision := func(number int, port uint16) rollout.Revision {
		return rollout.Revision{Number: number, Services: []project.Placement{{Name: "web"}}, Routes: []project.Route{{Host: "shop.test", Service: "web", Port: port, Container: "web-"}}}
	}
	old, next := revision(1, 80), revision(2, 443)
	p := proxy{probed: map[string]netip.AddrPort{}, cluster: view{keys: keys{
		groups:   map[string]rollout.Group{"shop": {Revisions: []rollout.Revision{old, next}}},
		rollouts: map[string]rollout.Rollout{"shop": {Stable: old, Target: next, Phase: rollout.Rolling}},
		nodes:    map[string]registry.Node{"n1": {Name: "n1", Address: wrong.Addr()}},
		instances: map[string]service.Instance{
			"web/n1/web-1": {Service: "web", Node: "n1", ID: "web-1", Port: 1, Target: 80, Protocol: service.TCP},
			"web/n1/web-2": {Service: "web", Node: "n1", ID: "web-2", Port: wrong.Port(), Target: 443, Protocol: service.TCP},
		},
	}}}
	require.Equal(t, []netip.AddrPort{netip.AddrPortFrom(wrong.Addr(), 1)}, p.cluster.upstreams("shop.test"))
	delete(p.cluster.instances, "web/n1/web-1")
	s, upstreams := site{Route: next.Routes[0]}, p.cluster.upstreams("shop.test")
	require.Empty(t, p.checkProtocol(t.Context(), s, upstreams))
	p.cluster.rollouts["shop"] = rollout.Rollout{Stable: next, Target: next}
	require.Contains(t, p.checkProtocol(t.Context(), s, upstreams), "speaks TLS on its port 443")

	p.warned = map[string]project.Certificate{"shop.test": {Problem: "as before", IsCutOff: true}}
	clear(p.cluster.instances)
	problem, isCutOff := p.checkWay(t.Context(), s, nil)
	require.Equal(t, "as before", problem, "a restart of the service must not end the problem")
	require.True(t, isCutOff)
}
