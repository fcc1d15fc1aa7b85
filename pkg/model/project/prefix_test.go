package project

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func routeOf(service string, s SiteSettings) Route {
	return Route{Host: "shop.test", Service: service, Container: service + "-", SiteSettings: s}
}

func TestEachRouteOfADomainWithPathsHasAPrefix(t *testing.T) {
	alone := Route{Host: "blog.test", Container: "blog-"}
	joined := JoinRoutes([]Route{routeOf("web", SiteSettings{}), routeOf("api", SiteSettings{Prefix: "/api"}), alone})
	require.Equal(t, alone, joined[2])
	for i, name := range []string{"shop.test", "shop.test/api"} {
		route := joined[i]
		require.Equal(t, name, route.Name())
		require.NotEmpty(t, route.Prefix)
	}
	require.Error(t, routeOf("api", SiteSettings{Prefix: "/{env.HOME}"}).CheckSettings())
}

func TestTheRoutesOfADomainHaveToAgree(t *testing.T) {
	trusted := func(text string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(text)} }
	web := routeOf("web", SiteSettings{Login: SiteLogin{User: "a"}, Trusted: trusted("192.0.2.0/24")})
	web.Certificate, web.Path = "own", "/health/live"
	joined := JoinRoutes([]Route{web, routeOf("api", SiteSettings{Prefix: "/api"})})
	require.NoError(t, joined[1].CheckBeside(joined[0]))
	require.Equal(t, "own", joined[1].Certificate)

	certified := routeOf("api", SiteSettings{Prefix: "/api"})
	certified.Certificate = "other"
	for want, other := range map[string]Route{
		"twice":                           routeOf("api", SiteSettings{}),
		"is in https-redirect":            routeOf("api", SiteSettings{Prefix: "/api", Redirect: "a.test"}),
		"differ in https-auth":            routeOf("api", SiteSettings{Prefix: "/api", Login: SiteLogin{User: "b"}}),
		"differ in https-trusted-proxies": routeOf("api", SiteSettings{Prefix: "/api", Trusted: trusted("10.0.0.0/8")}),
		"differ in certificate":           certified,
		"leads to service api":            routeOf("api", SiteSettings{Prefix: "/health"}),
	} {
		joined := JoinRoutes([]Route{web, other})
		require.ErrorContains(t, joined[1].CheckBeside(joined[0]), want)
	}
}
