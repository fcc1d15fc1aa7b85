package ingress

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the domains that lead to several services by path. A certificate, a password and the DNS records belong to
// the domain's site. Containers, visits and the way to the service belong to each of its paths.

// joinPaths takes a site for each route of each revision, a group's goal first. It returns a site for each domain, sorted by name.
func joinPaths(routes []site) (sites []site) {
	byHost := map[string][]site{}
	for _, s := range routes {
		known := byHost[s.Host]
		isForeign := len(known) > 0 && known[0].group != s.group
		if !isForeign && !slices.ContainsFunc(known, func(other site) bool { return other.Name() == s.Name() }) {
			byHost[s.Host] = append(known, s)
		}
	}
	for _, paths := range byHost {
		sites = append(sites, siteOf(paths))
	}
	slices.SortFunc(sites, func(a, b site) int { return strings.Compare(a.Host, b.Host) })
	return sites
}

// siteOf takes the routes of one domain.
func siteOf(paths []site) site {
	s := paths[0]
	if len(paths) == 1 && s.Subpath() == "" {
		return s
	}
	s.settings.Redirect = "" // during a rollout, the root of another revision may have one
	for _, path := range paths {
		s.isStopped = s.isStopped && path.isStopped
		s.closed = cmp.Or(s.closed, path.closed) // nobody knows which requests that route is to get
		if path.isLocked && !s.isLocked {
			s.isLocked, s.settings.Login = true, path.settings.Login
		}
	}
	s.paths = paths
	slices.SortStableFunc(s.paths, func(a, b site) int { return len(b.Subpath()) - len(a.Subpath()) })
	return s
}

// routes returns a site for each route of a domain, with the domain's password. The longest prefix comes first.
func (s site) routes() []site {
	if len(s.paths) == 0 {
		return []site{s}
	}
	all := slices.Clone(s.paths)
	for i := range all {
		path := &all[i]
		path.isLocked, path.settings.Login = s.isLocked, s.settings.Login
		path.hash, path.pass, path.closed = s.hash, s.pass, s.closed
	}
	return all
}

// caddyRoutes returns what Caddy does with the requests for a domain that arrive with TLS.
//
// Services differ in whether they resolve /a/../b and %2F. So a request is refused if that decides which route it belongs to.
func caddyRoutes(s site, handler func(site) object) (all []object) {
	host := []string{s.Host}
	for _, route := range s.routes() {
		handlers := handlersOf(route, handler(route))
		if route.Subpath() == "" {
			return append(all, object{"match": []object{{"host": host}}, "handle": handlers})
		}
		asSent := object{"{http.request.uri}": object{"pattern": spellings(route.Subpath()) + `(?:[/?]|$)`}}
		resolved := object{"pattern": "^" + regexp.QuoteMeta(route.Subpath()) + "(?:/|$)"}
		both := []object{{"host": host, "vars_regexp": asSent, "path_regexp": resolved}}
		either := []object{{"host": host, "vars_regexp": asSent}, {"host": host, "path_regexp": resolved}}
		all = append(all, object{"match": both, "handle": handlers}, object{"match": either, "handle": []object{respond(http.StatusBadRequest)}})
	}
	if s.asksForPassword() && s.closed == nil { // the server's last route then responds with 404
		all = append(all, object{"match": []object{{"host": host}}, "handle": []object{authenticate(s)}})
	}
	return all
}

// spellings returns a pattern for the start of a path as it is sent. Slashes may be repeated, and other characters percent-encoded.
func spellings(prefix string) string {
	var pattern strings.Builder
	pattern.WriteString("^")
	for _, c := range prefix {
		if c == '/' {
			pattern.WriteString("/+")
			continue
		}
		fmt.Fprintf(&pattern, "(?:%s|(?i:%%%X))", regexp.QuoteMeta(string(c)), c)
	}
	return pattern.String()
}

// stripPrefix leaves the rest of the path as it was sent. Caddy's strip_path_prefix would merge its slashes.
func stripPrefix(prefix string) object {
	return object{"handler": "rewrite", "path_regexp": []object{{"find": spellings(prefix) + "/*", "replace": "/"}}}
}

// labelOf returns a route's name in a request to the resolver. A prefix does not fit into a DNS name.
func labelOf(route project.Route) string {
	if route.Subpath() == "" {
		return route.Host
	}
	return fmt.Sprintf("_%.16x", sha256.Sum256([]byte(route.Name())))
}

// routeOf returns the route that has a label, or else the root of a domain of that name.
func (v *view) routeOf(label string) project.Route {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, r := range v.revisions() {
		if at := slices.IndexFunc(r.Routes, func(route project.Route) bool { return labelOf(route) == label }); at >= 0 {
			return r.Routes[at]
		}
	}
	return project.Route{Host: label}
}

// checkPaths adds a copy of a domain's report for each of its paths. It returns the problems on the way to their services.
func (p *proxy) checkPaths(ctx context.Context, s site, isCertified bool, members []member, all map[string]project.Certificate) (findings []finding.Finding) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ofDomain := all[s.Host]
	for _, path := range s.paths {
		c := ofDomain
		if isCertified {
			if problem, isCutOff := p.checkWay(ctx, path, members); problem != "" {
				c.Problem, c.IsCutOff = problem, isCutOff
				findings = append(findings, aboutName(path.Name(), finding.Finding{Cause: problem}))
			}
		}
		all[path.Name()] = c
	}
	return findings
}
