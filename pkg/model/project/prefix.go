package project

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// This file has the routes that share a domain by path. In a revision EVERY route of such a domain has a Prefix.

// RootPrefix is the Prefix of the route that gets what no other route of its domain gets.
const RootPrefix = "/"

// CheckPrefix accepts a path that has one spelling, and that means nothing to Caddy's placeholders.
func CheckPrefix(prefix string) error {
	const longest, allowed = 100, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~"
	isInvalid := func(segment string) bool {
		return segment == "" || segment == "." || segment == ".." || strings.Trim(segment, allowed) != ""
	}
	rest, isAbsolute := strings.CutPrefix(prefix, "/")
	if !isAbsolute || len(prefix) > longest || slices.ContainsFunc(strings.Split(rest, "/"), isInvalid) {
		return fmt.Errorf("%.80q is no path such as /api: use up to %d letters, digits and characters of -._~/, without a wildcard, // or a segment . or ..; it covers all that is below it", prefix, longest)
	}
	return nil
}

// HasPrefix reports whether a path, which may have a query, is a prefix or lies below it. Every path has the prefix "".
func HasPrefix(path, prefix string) bool {
	path, _, _ = strings.Cut(path, "?")
	return strings.HasPrefix(path+"/", prefix+"/")
}

// Subpath returns the path below which the route gets the requests for its domain, or "" for the root.
func (r Route) Subpath() string { return strings.TrimSuffix(r.Prefix, "/") }

// Name identifies a route in plans, reports and findings. It is the domain, followed by the Subpath.
func (r Route) Name() string { return r.Host + r.Subpath() }

// Page returns Path as a visitor has to request it.
func (r Route) Page() string {
	if r.StripsPrefix {
		return r.Subpath() + r.Path
	}
	return r.Path
}

// URL returns the address of the Page.
func (r Route) URL() string { return "https://" + r.Host + r.Page() }

// JoinRoutes takes the routes of all services of a project, and returns the routes for its revision. The routes of a domain
// get the certificate and the trusted proxies that one of them has.
func JoinRoutes(routes []Route) []Route {
	joined := slices.Clone(routes)
	for i, route := range routes {
		isShared := false
		for _, other := range routes {
			if other.Host != route.Host {
				continue
			}
			isShared = isShared || other.Subpath() != ""
			route.Certificate = cmp.Or(route.Certificate, other.Certificate)
			if len(route.Trusted) == 0 {
				route.Trusted = other.Trusted
			}
		}
		if isShared && route.CheckSettings() == nil {
			route.Prefix = cmp.Or(route.Prefix, RootPrefix)
			joined[i] = route
		}
	}
	return joined
}

// LockedDomains returns the domains of which some route has a password. That password covers all paths of the domain.
func LockedDomains(routes []Route) map[string]bool {
	locked := map[string]bool{}
	for _, route := range routes {
		if route.IsLocked() {
			locked[route.Host] = true
		}
	}
	return locked
}

// CheckBeside refuses a joined route that cannot be in one revision with another.
func (r Route) CheckBeside(other Route) error {
	if r.Host != other.Host {
		return nil
	}
	differ := func(key string) error {
		return fmt.Errorf("services %s and %s share %s, and differ in %s, which holds for all paths of a domain; set it in one of them", other.Service, r.Service, r.Host, key)
	}
	switch {
	case r.Name() == other.Name():
		return fmt.Errorf("the project has the name %s twice; give it to one service and one port, or add a path as in %[1]s/api", r.Name())
	case r.Redirect != "", other.Redirect != "":
		return fmt.Errorf("%s is in https-redirect, so it cannot have a route by path", r.Host)
	case r.Prefix == "", other.Prefix == "":
		return fmt.Errorf("the routes of %s are invalid", r.Host)
	case r.Certificate != other.Certificate:
		return differ("certificate")
	case !slices.Equal(r.Trusted, other.Trusted):
		return differ("https-trusted-proxies")
	case r.IsLocked() && other.IsLocked() && r.Login != other.Login:
		return differ("https-auth")
	}
	return cmp.Or(r.checkPageBeside(other), other.checkPageBeside(r))
}

// checkPageBeside refuses a check whose requests another service would get.
func (r Route) checkPageBeside(other Route) error {
	isTaken := len(other.Subpath()) > len(r.Subpath()) && HasPrefix(r.Page(), other.Subpath())
	if isTaken && r.Service != other.Service {
		return fmt.Errorf("the https-check of service %s is %s, which leads to service %s; choose another path", r.Service, r.URL(), other.Service)
	}
	return nil
}
