package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestRoutesByPathNeedTheirDomain(t *testing.T) {
	routes := routesOf([]project.Service{siteWith(project.SiteSettings{Prefix: "/api"}, "")})
	owner := rollout.Group{Revisions: []rollout.Revision{{Number: 1, Routes: []project.Route{{Host: "shop.test"}}}}}
	require.ErrorContains(t, gateway.CheckRoutes("blog", routes, map[string]rollout.Group{"shop": owner}, nil), "belongs to shop")
}

func TestAPathBesideAPasswordHasNotLostOne(t *testing.T) {
	api := siteWith(project.SiteSettings{Prefix: "/api"}, "")
	routes := routesOf([]project.Service{siteWith(project.SiteSettings{Login: project.SiteLogin{User: "team"}}, "a"), api})
	group := rollout.Group{Revisions: []rollout.Revision{{Number: 1, Routes: routes}, {Number: 2, Routes: routes}, {Number: 3, Routes: api.Routes}}}
	kept := records.KeepLocks(group)
	require.Equal(t, routes, kept.Revisions[1].Routes)
	require.True(t, kept.Revisions[2].Routes[0].IsLocked(), "no client has marked the loss")
}
