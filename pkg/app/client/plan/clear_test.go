package plan

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

const publicAddress, otherPublicAddress = "203.0.113.1", "198.51.100.2"

// between gives the nodes n1 and n2 their addresses.
func between(first, second string) func(*Facts) {
	return func(f *Facts) {
		f.Hosts = map[string]Host{"n1": {Address: netip.MustParseAddr(first)}, "n2": {Address: netip.MustParseAddr(second)}}
	}
}

func textsOf(f Facts, kind Kind) (texts []string) {
	for _, r := range Make(f, Intent{Verb: Deploy}).Risks {
		if r.Kind == kind {
			texts = append(texts, r.Text(advice.Words{}, f.Wanted.Name))
		}
	}
	return texts
}

func TestTrafficInClear(t *testing.T) {
	for name, c := range map[string]struct {
		a, b, environment         string
		published, beside, isRisk bool
	}{
		"public addresses":    {a: publicAddress, b: otherPublicAddress, isRisk: true},
		"a public server":     {a: publicAddress, b: "10.0.0.2", isRisk: true},
		"a public client":     {a: "10.0.0.1", b: otherPublicAddress, isRisk: true},
		"a private network":   {a: "10.0.0.1", b: "192.168.0.2"},
		"a VPN":               {a: "100.64.0.1", b: "100.127.0.2"},
		"one node":            {a: publicAddress, b: otherPublicAddress, beside: true},
		"a port for visitors": {a: publicAddress, b: otherPublicAddress, published: true, environment: `{"KIND":"mariadb"}`},
		"a port that is used": {a: publicAddress, b: otherPublicAddress, published: true, environment: `{"URL":"postgres://me@db/shop"}`, isRisk: true},
		"public IPv6":         {a: "2001:db8::1", b: "2001:db8::2", published: true, environment: `{"HOST":"db"}`, isRisk: true},
		"private IPv6":        {a: "fd00::1", b: "fd00::2", published: true, environment: `{"HOST":"db"}`},
	} {
		db, web := service("db", "1", "ports", `[{"target":5432}]`), service("web", "1", "environment", c.environment)
		if !c.beside {
			web = web.on("n2")
		}
		if !c.published {
			db.Claims = []string{project.PrivateClaim(5432, "tcp")}
		}
		texts := textsOf(change(nil, list(db, web)).with(between(c.a, c.b)), TrafficInClear)
		if !c.isRisk {
			require.Empty(t, texts, name)
			continue
		}
		require.Len(t, texts, 1, name)
		require.Contains(t, texts[0], "unless service db uses TLS, its traffic crosses unencrypted from n2 ("+c.b+") to n1 ("+c.a+")", name)
	}
}

func TestVisitsInClear(t *testing.T) {
	proxyOn := func(node string) func(*Facts) { return func(f *Facts) { f.Proxy.Nodes = []string{node} } }
	deploy := change(nil, list(site("a.test").on("n2"))).with(between(publicAddress, otherPublicAddress))
	texts := textsOf(deploy.with(proxyOn("n1")), VisitsInClear)
	require.Len(t, texts, 1)
	require.Contains(t, texts[0], "to a.test, passwords and cookies too, crosses unencrypted from n1 (203.0.113.1) to n2 (198.51.100.2)")
	require.Empty(t, textsOf(deploy.with(proxyOn("n2")), VisitsInClear), "beside the proxy")
	require.Empty(t, textsOf(deploy.with(proxyOn("n1")).with(between("10.0.0.1", "10.0.0.2")), VisitsInClear), "a private network")

	proxy := service(project.ProxyService, "1")
	moveOfProxy := change(list(proxy.on("n2")), list(proxy)).with(between(publicAddress, otherPublicAddress)).with(func(f *Facts) {
		f.Now.Name, f.Wanted.Name = project.ProxyGroup, project.ProxyGroup
		f.Proxy.Upstreams = []Upstream{{"left.test", []string{"n2"}}, {"beside.test", []string{"n1"}}}
	})
	texts = textsOf(moveOfProxy, VisitsInClear)
	require.Len(t, texts, 1)
	require.Contains(t, texts[0], "left.test")
}

func TestTheTunnelDecidesTheRisk(t *testing.T) {
	running := func(state tunnel.State) tunnel.Report {
		return tunnel.Report{Phase: tunnel.Running, Peers: map[string]tunnel.State{"n2": state}}
	}
	for name, c := range map[string]struct {
		first           tunnel.Report
		public, private string // what the risk says, if there is one
	}{
		"encrypted":          {first: tunnel.Report{Phase: tunnel.Running}},
		"the owner's tunnel": {first: running(tunnel.VPN)},
		"broken":             {first: running(tunnel.Broken)},
		"no handshake":       {first: running(tunnel.Clear), public: "no tunnel yet", private: "no tunnel yet"},
		"just joined":        {first: running(tunnel.Connecting), public: "no tunnel yet", private: "no tunnel yet"},
		"off":                {first: tunnel.Report{Phase: tunnel.Disabled}, public: "the tunnel is off"},
		"no reports":         {public: "neither node reports a tunnel"},
	} {
		deploy := change(nil, list(site("a.test").on("n2"))).with(func(f *Facts) {
			f.Proxy.Nodes, f.Tunnels = []string{"n1"}, map[string]tunnel.Report{"n1": c.first}
		})
		for address, want := range map[string]string{publicAddress: c.public, "10.0.0.1": c.private} {
			texts := textsOf(deploy.with(between(address, "10.0.0.2")), VisitsInClear)
			if want == "" {
				require.Empty(t, texts, "%s at %s", name, address)
				continue
			}
			require.Len(t, texts, 1, "%s at %s", name, address)
			require.Contains(t, texts[0], want, name)
		}
	}
}
