package records

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A client of release 0.6.0 may have stored a rollback to a revision from before a site had its password, without a warning.
// So a later client marks the route with which a name loses its password, and a name that loses it otherwise stays locked.

// KeepLocks returns a group in which each route is locked that has lost its password without that mark. Such a route has no login.
func KeepLocks(g rollout.Group) rollout.Group {
	g.Revisions = slices.Clone(g.Revisions)
	isLocked := map[string]bool{}
	for i, r := range g.Revisions {
		routes, hasPassword := slices.Clone(r.Routes), project.LockedDomains(r.Routes)
		for j, route := range routes {
			if isLocked[route.Host] && !hasPassword[route.Host] && !route.IsOpened {
				routes[j].NeedsLogin = true
			}
		}
		locked := project.LockedDomains(routes)
		for _, route := range routes {
			isLocked[route.Host] = locked[route.Host]
		}
		g.Revisions[i].Routes = routes
	}
	return g
}

// MarkOpened returns the routes of a group's next revision, with the mark on each route that loses its password. A name that
// KeepLocks has locked in the revision in effect gets none, because no plan shows that it has had a password.
func MarkOpened(g rollout.Group, inEffect int, routes []project.Route) []project.Route {
	const next = -1
	kept := KeepLocks(rollout.Group{Revisions: append(slices.Clone(g.Revisions), rollout.Revision{Number: next, Routes: routes})})
	now, _ := kept.Find(inEffect)
	marked := slices.Clone(routes)
	for i, route := range kept.Latest().Routes {
		wasDropped := slices.ContainsFunc(now.Routes, func(old project.Route) bool { return old.Host == route.Host && lacksLogin(old) })
		if lacksLogin(route) && !wasDropped {
			marked[i].IsOpened = true
		}
	}
	return marked
}

func lacksLogin(r project.Route) bool {
	return r.IsLocked() && r.Login == project.SiteLogin{}
}

// IsSameRoute reports whether two routes differ at most in the mark.
func IsSameRoute(a, b project.Route) bool {
	a.IsOpened = b.IsOpened
	return a.Equal(b)
}
