package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/corebox-os/corebox/pkg/app/client/internal/oldproxy"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file compares what Traefik and its like have done for a service with what our proxy will do.

// containers returns the services as another proxy would see them.
func (s State) containers() (all []oldproxy.Container) {
	for _, service := range s.Services {
		c := oldproxy.Container{
			Service: service.Name, Image: service.ImageName(), Labels: service.DeclaredLabels(), Environment: service.Environment(),
			Args: service.Command(), Port: onlyPort(service),
		}
		c.Targets = lists.Map(service.VolumeEntries(), func(m project.VolumeEntry) string { return m.Target })
		all = append(all, c)
	}
	return all
}

// onlyPort returns 0 unless a service's definition names exactly one port of its container.
func onlyPort(s Service) uint16 {
	ports := lists.Map(s.Ports(), func(p project.Port) uint16 { return p.Target })
	for _, exposed := range s.Exposed() {
		port, _ := strconv.ParseUint(strings.TrimSuffix(exposed, "/tcp"), 10, 16) // a range is no single port
		ports = append(ports, uint16(port))
	}
	if len(ports) == 0 || slices.Min(ports) != slices.Max(ports) {
		return 0
	}
	return ports[0]
}

// oldRoutes has, by service, the routes that other proxies have for it. The containers of other projects count as the service "".
type oldRoutes map[string][]oldproxy.Route

// oldRoutesOf reads the services of a state, and the containers that they have had before, whose labels the owner may have deleted since.
func oldRoutesOf(s State, before []oldproxy.Container) oldRoutes {
	all, wanted := oldRoutes{}, s.containers()
	host := slices.Concat(before, wanted)
	for _, c := range slices.Concat(wanted, before) {
		all[c.Service] = append(all[c.Service], oldproxy.Routes(c, host)...)
	}
	return all
}

// oldRoutes returns the routes for the wanted state, and the routes of which earlier plans have told. A move from another host tells all, also after its rehearsal.
func (f Facts) oldRoutes() (wanted, told oldRoutes) {
	if f.Old != nil {
		return oldRoutesOf(f.Wanted, f.Old.Containers), nil
	}
	return oldRoutesOf(f.Wanted, f.last().containers()), oldRoutesOf(f.last(), nil)
}

// guardsOf returns the guards that have covered what one of our routes serves.
func (all oldRoutes) guardsOf(ours project.Route, s State, service string) (guards []proxyGuard) {
	routes := all[service]
	isSameHost := func(old oldproxy.Route) bool { return old.Host == ours.Host }
	isSamePlace := func(old oldproxy.Route) bool { return isSameHost(old) && old.Path == ours.Subpath() }
	for name, others := range all {
		_, stays := s.Find(name)
		switch {
		case name == service:
		case !stays && name != "" && slices.ContainsFunc(others, isSameHost): // the service has had another name
			routes = slices.Concat(routes, others)
		case slices.ContainsFunc(others, isSamePlace): // such as a web server in front of the service
			routes = slices.Concat(routes, slices.DeleteFunc(slices.Clone(others), func(old oldproxy.Route) bool { return !isSameHost(old) }))
		}
	}
	isNewName := !slices.ContainsFunc(routes, isSameHost)
	var served []oldproxy.Route
	for _, old := range routes {
		maybeSamePort := old.Port == 0 || old.Port == ours.Port
		if isSameHost(old) || old.Host == "" || isNewName && maybeSamePort {
			for _, g := range oldproxy.GuardsOf(old, routes) {
				guards = append(guards, proxyGuard{old.Proxy, g})
			}
			if old.Serves() {
				served = append(served, old)
			}
		}
	}
	covers := func(old oldproxy.Route) bool { return old.Strips || project.HasPrefix(ours.Subpath(), old.Path) }
	if len(served) > 0 && !slices.ContainsFunc(served, covers) { // visitors have reached only a part of the service
		guards = append(guards, proxyGuard{served[0].Proxy, oldproxy.Guard{Kind: oldproxy.Condition, Name: "limit to the path " + served[0].Path}})
	}
	return guards
}

type proxyGuard struct {
	proxy oldproxy.Proxy
	oldproxy.Guard
}

// lapses returns a risk for each guard that the domains of a state lack.
func (all oldRoutes) lapses(s State) (risks []Risk) {
	kinds := map[oldproxy.GuardKind]Kind{oldproxy.Password: OldPasswordLapses, oldproxy.Filter: OldFilterLapses, oldproxy.Condition: OldGuardMayLapse, oldproxy.Unseen: OldGuardMayLapse}
	for _, service := range s.Services {
		for _, ours := range service.Routes {
			if ours.Redirect != "" {
				continue
			}
			for _, g := range all.guardsOf(ours, s, service.Name) {
				r := Risk{Kind: kinds[g.Kind], Object: ours.Host, Detail: printable(fmt.Sprintf("%s's %s", g.proxy, g.Name))}
				isReplaced := g.Kind == oldproxy.Password && s.locks(ours.Host)
				if !isReplaced && !slices.Contains(risks, r) {
					risks = append(risks, r)
				}
			}
		}
	}
	slices.SortFunc(risks, func(a, b Risk) int { return cmp.Or(cmp.Compare(a.Object, b.Object), cmp.Compare(a.Detail, b.Detail)) })
	return risks
}

// locks reports whether a domain has a password.
func (s State) locks(host string) bool {
	isLocked := func(r project.Route) bool { return r.Host == host && r.IsLocked() }
	return slices.ContainsFunc(s.Services, func(service Service) bool { return slices.ContainsFunc(service.Routes, isLocked) })
}

// risksOfOldProxies leaves out the guards that have lapsed in an earlier revision.
func risksOfOldProxies(f Facts) []Risk {
	if !f.IsRevision {
		return nil
	}
	wanted, told := f.oldRoutes()
	lapsed := told.lapses(f.last())
	return slices.DeleteFunc(wanted.lapses(f.Wanted), func(r Risk) bool {
		isLockedCopy := f.CopyOf != "" && f.Wanted.locks(r.Object) // which has only inherited the labels
		return slices.Contains(lapsed, r) || r.Kind == OldGuardMayLapse && isLockedCopy
	})
}

// NamesOldProxy reports whether a wanted service has, or has had, settings for another proxy. Only then does a plan need Proxy.Rivals.
func (f Facts) NamesOldProxy() bool {
	wanted, _ := f.oldRoutes()
	return slices.ContainsFunc(f.Wanted.Services, func(s Service) bool { return len(wanted[s.Name]) > 0 })
}

// Translations returns the lines that tell the owner which x-corebox does what another proxy has done. It leaves out the
// services for which the last revision has had the same lines.
func (f Facts) Translations() (lines []string) {
	if !f.IsRevision {
		return nil
	}
	wanted, told := f.oldRoutes()
	for _, s := range f.Wanted.Services {
		last, _ := f.last().Find(s.Name)
		next := f.translation(f.Wanted, s, wanted[s.Name])
		beginsToServe := len(s.Routes) > 0 && len(last.Routes) == 0
		if beginsToServe || !slices.Equal(next, f.translation(f.last(), last, told[s.Name])) {
			lines = append(lines, next...)
		}
	}
	return lines
}

func (f Facts) translation(state State, s Service, routes []oldproxy.Route) (lines []string) {
	routes = slices.DeleteFunc(slices.Clone(routes), func(r oldproxy.Route) bool {
		isOfAnother := slices.Contains(f.Proxy.Others, r.Host) // as in the labels that a copy inherits
		return isOfAnother || !f.replaces(r.Proxy, state, s)
	})
	if len(routes) == 0 {
		return nil
	}
	settings, proxy := oldproxy.Translate(routes), routes[0].Proxy
	if !hasSettings(state, s, settings) {
		lines = append(lines, fmt.Sprintf("https: these lines do for service %s what its settings for %s did:", s.Name, proxy))
		lines = append(lines, settings.Lines()...)
	}
	if len(settings.Omitted) > 0 {
		lines = append(lines, printable(fmt.Sprintf("https: x-corebox has nothing for these settings of service %s for %s: %s", s.Name, proxy, strings.Join(settings.Omitted, ", "))))
	}
	return lines
}

// replaces reports whether our proxy takes the place of another one for a service.
func (f Facts) replaces(proxy oldproxy.Proxy, state State, s Service) bool {
	isThatProxy := func(other Service) bool { return oldproxy.OfImage(other.ImageName()) == proxy }
	switch {
	case len(s.Routes) > 0:
		return true
	case slices.ContainsFunc(state.Services, isThatProxy), slices.Contains(f.Proxy.Rivals, proxy):
		return false
	}
	return f.Old != nil || len(state.domains()) > 0 || f.Proxy.IsServing && f.Proxy.IsManaged // a deployer cannot see the Rivals
}

// hasSettings reports whether a service has all names, paths, ports and passwords of some settings already.
func hasSettings(state State, s Service, settings oldproxy.Settings) bool {
	var sites, redirected []string
	for _, r := range s.Routes {
		switch {
		case r.Redirect != "":
			redirected = append(redirected, r.Host)
		case r.Subpath() != "" && r.StripsPrefix != settings.Strips:
		case settings.User == "" || state.locks(r.Host):
			sites = append(sites, fmt.Sprintf("%s:%d", r.Name(), r.Port), r.Name()+":PORT")
		}
	}
	return len(without(settings.Sites, sites))+len(without(settings.Redirected, redirected)) == 0
}

// printable keeps the text of a label from controlling a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}
