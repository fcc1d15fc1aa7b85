package ingress

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestANameIsLostOnlyIfTheClusterCanTell(t *testing.T) {
	address := netip.MustParseAddr
	proxy, node, foreign, second := address("192.0.2.1"), address("192.0.2.2"), address("198.51.100.1"), address("2001:db8::1")
	members := []member{{registry.Node{Name: "n1", Address: proxy}, true}, {registry.Node{Name: "n2", Address: node}, false}}
	type addresses = []netip.Addr
	for name, test := range map[string]struct {
		before, now addresses
		echoes      map[netip.Addr]echo
		want        string
	}{
		"the proxy":                      {now: addresses{proxy}, want: "proven"},
		"another node":                   {now: addresses{node}, echoes: map[netip.Addr]echo{node: ofStranger}, want: "lost"},
		"another node beside the proxy":  {now: addresses{proxy, node}, echoes: map[netip.Addr]echo{node: ofStranger}, want: "lost"},
		"a load balancer on a node":      {now: addresses{node}, echoes: map[netip.Addr]echo{node: ofProxy}, want: "proven"},
		"NAT without hairpinning":        {now: addresses{foreign}, echoes: map[netip.Addr]echo{foreign: ofStranger}, want: "unclear"},
		"a new CDN that redirects":       {addresses{proxy}, addresses{foreign, second}, map[netip.Addr]echo{second: ofStranger}, "unclear"},
		"a new CDN, and no IPv6":         {addresses{proxy}, addresses{foreign, second}, map[netip.Addr]echo{foreign: ofProxy, second: ofStranger}, "proven"},
		"a load balancer that is silent": {addresses{foreign}, addresses{foreign}, map[netip.Addr]echo{foreign: ofStranger}, "unclear"},
		"a changed record":               {addresses{proxy}, addresses{foreign}, map[netip.Addr]echo{foreign: ofStranger}, "lost"},
		"a domain that has expired":      {before: addresses{proxy}, want: "lost"},
		"a name that only clients know":  {want: "doubted"},
	} {
		way := project.Way{Proven: test.before}
		for range 2 { // the result stays as long as the records do
			way = judgeWay(test.now, members, way, func(a netip.Addr) echo { return test.echoes[a] })
			results := map[string]bool{"proven": way.Doubt == "", "lost": way.IsLost, "unclear": way.IsUnclear, "doubted": way.Doubt != "" && !way.IsLost && !way.IsUnclear}
			require.True(t, results[test.want], "%s: %+v", name, way)
		}
		require.Equal(t, project.Way{Proven: addresses{proxy}, OfNodes: addresses{proxy}}, judgeWay(addresses{proxy}, members, way, nil), name)
	}
}

func TestOnlyTheClustersProxiesEchoAChallenge(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Host {
		case "cdn.test":
			http.Redirect(w, r, "https://cdn.test/", http.StatusMovedPermanently)
		case "parked.test":
			http.NotFound(w, r)
		default:
			_, _ = w.Write([]byte(path.Base(r.URL.Path) + ".ours")) // the client sees a failure
		}
	}))
	ask := func(route project.Route, thumbprint string) echo {
		return challenge(t.Context(), netip.MustParseAddrPort(server.Listener.Addr().String()), site{Route: route}, thumbprint)
	}
	require.Equal(t, ofProxy, ask(project.Route{Host: "shop.test"}, "ours"))
	require.Equal(t, ofStranger, ask(project.Route{Host: "shop.test"}, "of another cluster"))
	require.Equal(t, ofStranger, ask(project.Route{Host: "parked.test"}, "ours"))
	require.Equal(t, unclear, ask(project.Route{Host: "parked.test", Certificate: "own"}, "ours"))
	require.Equal(t, unclear, ask(project.Route{Host: "cdn.test"}, "ours"))
	server.Close()
	require.Equal(t, ofStranger, ask(project.Route{Host: "shop.test"}, "ours"))
}

func TestANameThatLeadsToARemovedNodeIsLost(t *testing.T) {
	old, next := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	n1, n2 := registry.Node{Name: "n1", Address: old}, registry.Node{Name: "n2", Address: next}
	silence := func(netip.Addr) echo { return ofStranger }
	for _, wasProxy := range []bool{true, false} {
		way := judgeWay([]netip.Addr{old}, []member{{n1, wasProxy}, {n2, true}}, project.Way{}, silence)
		require.Equal(t, !wasProxy, way.IsLost)
		rest := []member{{n2, true}}
		for range 2 {
			way = judgeWay([]netip.Addr{old}, rest, way, silence)
			require.True(t, way.IsLost, "%+v", way)
		}
		require.Empty(t, judgeWay([]netip.Addr{old}, rest, way, func(netip.Addr) echo { return ofProxy }).Doubt, "its address forwards now")
		require.Empty(t, judgeWay([]netip.Addr{next}, rest, way, silence).Doubt)
	}
}

func TestSilentAddressesKeepNoNameFromBeingFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sites := slices.Repeat([]site{{Route: project.Route{Host: "shop.test"}}}, project.MaxRoutes)
		lost, unclear := project.Way{IsLost: true}, project.Way{IsUnclear: true}
		waysAfter := func(silence time.Duration) []project.Way {
			return followNames(t.Context(), sites, map[string]project.Certificate{"shop.test": {Way: lost}}, func(context.Context, site, project.Way) project.Way {
				time.Sleep(silence)
				return unclear
			})
		}
		require.Equal(t, slices.Repeat([]project.Way{unclear}, len(sites)), waysAfter(project.MaxAddresses*httpprobe.Brief))
		require.Equal(t, slices.Repeat([]project.Way{lost}, len(sites)), waysAfter(2*requestTimeout), "a look that was cut short resolves nothing")
	})
}
