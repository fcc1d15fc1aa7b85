package judge

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestASiteThatKeepsFailingIsAProblemOfTheCluster(t *testing.T) {
	failing := project.Visit{IsChecked: true, Status: 500, IsLasting: true, HasAnswered: true}
	type cluster struct {
		shop    rollout.Revision
		proxies []rollout.Member
		visit   project.Visit // of the proxy on n1
		way     project.Way
	}
	for name, test := range map[string]struct {
		edit func(*cluster)
		want string
	}{
		"it lasts":                   {func(*cluster) {}, "group shop: site shop.test: https://shop.test responds with 500; see 'appctl logs -p shop web'"},
		"it hangs":                   {func(c *cluster) { c.visit.Status = project.NoResponse }, "does not respond"},
		"it has never answered":      {func(c *cluster) { c.visit.HasAnswered = false }, "group shop: warning: site shop.test"},
		"its only proxy is down":     {func(c *cluster) { c.proxies[0].Down = true }, "responds with 500"},
		"its domain leads elsewhere": {func(c *cluster) { c.visit, c.way = project.Visit{}, project.Way{IsLost: true} }, "group shop: dns shop.test: "},
		"its domain may have a CDN":  {edit: func(c *cluster) { c.visit, c.way = project.Visit{}, project.Way{IsUnclear: true} }},
		"it has just begun":          {edit: func(c *cluster) { c.visit.IsLasting = false }},
		"it is stopped":              {edit: func(c *cluster) { c.shop.Stopped = []string{"web"} }},
		"it is unchecked":            {edit: func(c *cluster) { c.shop.Routes[0].IsUnchecked = true }},
		"the proxy has moved away":   {edit: func(c *cluster) { c.proxies = []rollout.Member{{Node: "n1"}, {Node: "n2", Selected: true}} }},
	} {
		c := cluster{
			shop:    rollout.Revision{Number: 1, Digest: "a", Routes: []project.Route{{Host: "shop.test", Service: "web"}}},
			proxies: []rollout.Member{{Node: "n1", Selected: true}}, visit: failing,
		}
		test.edit(&c)
		shop, proxy := rollout.Status{Name: "shop"}, rollout.Status{Name: project.ProxyGroup, Members: c.proxies}
		shop.Target, shop.Stable = c.shop, c.shop
		proxy.Target.Digest, proxy.Stable.Digest = "b", "b"
		found := Sites([]rollout.Status{shop, proxy}, map[string]map[string]project.Certificate{"n1": {"shop.test": {Visit: c.visit, Way: c.way}}})
		found = slices.DeleteFunc(found, func(f finding.Finding) bool { return f.Severity == finding.Pending })
		if test.want == "" {
			require.Empty(t, found, name)
			continue
		}
		require.Len(t, found, 1, name)
		require.Contains(t, found[0].Line(), test.want, name)
	}
}
