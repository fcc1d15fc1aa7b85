package ingress

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

func routeTo(name, host string, settings project.SiteSettings) project.Route {
	return project.Route{Host: host, Service: name, Port: 80, Container: name + "-", SiteSettings: settings}
}

// viewOf returns a view of one group. The container of the service of routes[i] has the port i+1.
func viewOf(stopped []string, routes ...project.Route) *view {
	r := rollout.Revision{Number: 1, Routes: project.JoinRoutes(routes), Stopped: stopped}
	v := &view{keys: keys{
		nodes:     map[string]registry.Node{"n1": {Name: "n1", Address: netip.MustParseAddr("192.0.2.1")}},
		instances: map[string]service.Instance{},
	}}
	for i, route := range routes {
		name := route.Service
		r.Services = append(r.Services, project.Placement{Name: name})
		v.instances[name+"/n1/"+name+"-1"] = service.Instance{Service: name, Node: "n1", ID: name + "-1", Port: uint16(i + 1), Target: 80, Protocol: service.TCP}
	}
	v.groups = map[string]rollout.Group{"shop": {Revisions: []rollout.Revision{r}}}
	v.rollouts = map[string]rollout.Rollout{"shop": {Target: r, Stable: r}}
	return v
}

func TestEachPathHasItsOwnContainers(t *testing.T) {
	api, web := routeTo("api", "shop.test", project.SiteSettings{Prefix: "/api"}), routeTo("web", "shop.test", project.SiteSettings{})
	v := viewOf(nil, api, web)
	for i, route := range []project.Route{api, web} {
		require.EqualValues(t, i+1, v.targets(v.routeOf(labelOf(route)).Name())[0].Port())
	}
	require.Equal(t, []netip.AddrPort{nowhere()}, viewOf(nil, api).targets("shop.test"))
}

func TestADomainWithPathsIsOneSite(t *testing.T) {
	admin := routeTo("admin", "shop.test", project.SiteSettings{Prefix: "/admin", Login: project.SiteLogin{User: "team", ID: "a"}})
	v := viewOf([]string{"web"}, routeTo("web", "shop.test", project.SiteSettings{}), admin)
	foreign := rollout.Revision{Number: 1, Routes: []project.Route{routeTo("thief", "shop.test", project.SiteSettings{Prefix: "/pay"})}}
	v.groups["thief"], v.rollouts["thief"] = rollout.Group{Revisions: []rollout.Revision{foreign}}, rollout.Rollout{Target: foreign, Stable: foreign}
	sites, _, _ := v.sites("n1")
	require.Len(t, sites, 1)
	require.False(t, sites[0].isStopped, "the other path needs the certificate")
	require.Len(t, sites[0].routes(), 2)
	for _, route := range sites[0].routes() {
		require.True(t, route.asksForPassword(), route.Name())
		require.Equal(t, "team", route.settings.Login.User)
		require.Equal(t, route.Service == "web", route.isStopped)
	}

	report := map[string]project.Certificate{"shop.test": {Problem: "it has no certificate"}}
	new(proxy).checkPaths(t.Context(), sites[0], false, nil, report)
	require.Equal(t, report["shop.test"], report["shop.test/admin"])
}
