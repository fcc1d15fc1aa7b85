package oldproxy

import (
	"cmp"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file reads the labels of Traefik 2 and 3: https://doc.traefik.io/traefik/reference/routing-configuration/other-providers/docker/

// traefikLabels returns none for a container that Traefik ignores. Traefik takes keys in any case.
func traefikLabels(c Container) tree {
	all := tree{}
	for key, value := range c.Labels {
		all[strings.ToLower(key)] = strings.TrimSpace(value)
	}
	if isEnabled, err := strconv.ParseBool(all["traefik.enable"]); err == nil && !isEnabled {
		return nil
	}
	return all.below("traefik")
}

func traefikRoutes(c Container, host []Container) (all []Route) {
	labels := traefikLabels(c)
	if len(labels) == 0 {
		return nil
	}
	services, middlewares := labels.below("http.services"), tree{} // all containers share their names
	routers := labels.below("http.routers")
	for _, other := range append(slices.Clone(host), c) {
		theirs := traefikLabels(other).below("http")
		maps.Copy(middlewares, theirs.below("middlewares"))
		if other.Service != c.Service {
			addRouters(routers, theirs, services)
		}
	}
	for _, name := range routers.children() {
		all = append(all, routesOfRouter(name, routers.below(name), c, host, middlewares)...)
	}
	hasDefaultRouter := len(routers) == 0 && len(labels.below("tcp")) == 0 && len(labels.below("udp")) == 0 && OfImage(c.Image) != Traefik
	if hasDefaultRouter { // its rule is a setting of Traefik, so only its guards are known
		return lists.Filter(routesOfRouter("", nil, c, host, middlewares), func(r Route) bool { return len(r.Guards) > 0 })
	}
	return append(all, tcpRoutes(labels.below("tcp.routers"))...)
}

// addRouters adds the routers of another container that lead to one of some services.
func addRouters(routers, theirs, services tree) {
	for _, name := range theirs.below("routers").children() {
		router := theirs.below("routers." + name)
		service := localName(router["service"])
		if len(services.below(service)) == 0 || len(theirs.below("services."+service)) > 0 || len(routers.below(name)) > 0 {
			continue
		}
		for key, value := range router {
			routers[name+"."+key] = value
		}
	}
}

func routesOfRouter(name string, router tree, c Container, host []Container, middlewares tree) (all []Route) {
	service := traefikService(traefikLabels(c).below("http.services"), router["service"])
	base := Route{Proxy: Traefik, Port: cmp.Or(PortOf(service["server.port"]), c.Port)}
	if scheme := service["server.scheme"]; scheme != "" && scheme != "http" {
		base.Omitted = append(base.Omitted, "scheme "+scheme)
	}
	if slices.Contains(service.children(), "sticky") {
		base.Omitted = append(base.Omitted, "sticky sessions")
	}
	entryPoints := router["entrypoints"]
	for _, options := range append(optionsOfEntryPoints(host, entryPoints, "http.tls.options"), router["tls.options"]) {
		if options != "" && options != "default" { // which can require a client certificate
			base.guard(Unseen, "tls.options "+options)
		}
	}
	addresses := optionsOfEntryPoints(host, entryPoints, "address")
	if entryPoints != "" && len(addresses) == len(listOf(entryPoints)) && !slices.ContainsFunc(addresses, isPublic) {
		base.guard(Filter, "entry point "+entryPoints)
	}
	rule := parseRule(cmp.Or(router["rule"], "HostRegexp(`.*`)")) // the default rule is a setting of Traefik
	used := append(optionsOfEntryPoints(host, entryPoints, "http.middlewares"), listOf(router["middlewares"])...)
	for _, r := range routesOf(rule, base, "rule of the router "+name) {
		r.use(used, middlewares, map[string]bool{})
		r.isPlain = r.isPlain && !slices.Contains(router.children(), "tls")
		if r.Redirect != "" || !strings.HasSuffix(router["service"], "@internal") { // such as Traefik's dashboard
			all = append(all, r)
		}
	}
	return all
}

// isPublic reports whether the internet may reach the address of an entry point.
func isPublic(address string) bool {
	parsed, err := netip.ParseAddrPort(strings.TrimSuffix(address, "/tcp"))
	isOfVPN := netip.MustParsePrefix("100.64.0.0/10").Contains(parsed.Addr()) // RFC 6598
	return err != nil || !parsed.Addr().IsLoopback() && !parsed.Addr().IsPrivate() && !isOfVPN
}

// tcpRoutes returns the routers for a name that have middlewares, all of which limit connections.
func tcpRoutes(routers tree) (all []Route) {
	for _, name := range routers.children() {
		router, base := routers.below(name), Route{Proxy: Traefik}
		for _, middleware := range listOf(router["middlewares"]) {
			base.guard(Unseen, "TCP middleware "+middleware)
		}
		rule := parseRule(strings.ReplaceAll(router["rule"], "HostSNI(", "Host("))
		isGuarded := func(r Route) bool { return r.Host != "" && len(r.Guards) > 0 }
		all = append(all, lists.Filter(routesOf(rule, base, "rule of the router "+name), isGuarded)...)
	}
	return all
}

// traefikService returns the options of a load balancer. It takes a container's only service for a router that names none.
func traefikService(services tree, name string) tree {
	if names := services.children(); name == "" && len(names) == 1 {
		name = names[0]
	}
	return services.below(localName(name) + ".loadbalancer")
}

// localName returns the key of a service or a middleware among the labels.
func localName(name string) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(name), "@docker"), "@swarm")
}

// optionsOfEntryPoints returns the values that Traefik's flags and variables give an option of a router's entry points.
// A router without entry points has all.
func optionsOfEntryPoints(host []Container, entryPoints, option string) (values []string) {
	setting := regexp.MustCompile(`(?i)(?:--|TRAEFIK_)entrypoints[._]([^._\s]+)[._]` + option + `(?:\[\d+\])?[= ]((?:, *|[^\s,])+)`)
	found := map[string]bool{} // the host has a container before and after a change
	for _, c := range host {
		options := slices.Clone(c.Args)
		for _, name := range slices.Sorted(maps.Keys(c.Environment)) {
			options = append(options, name+"="+c.Environment[name])
		}
		for _, match := range setting.FindAllStringSubmatch(strings.Join(options, " "), -1) {
			isOfRouter := entryPoints == "" || slices.Contains(listOf(strings.ToLower(entryPoints)), strings.ToLower(match[1]))
			if isOfRouter && !found[match[0]] {
				values = append(values, listOf(match[2])...)
			}
			found[match[0]] = true
		}
	}
	return values
}

// use applies some middlewares. seen ends a chain that contains itself.
func (r *Route) use(names []string, middlewares tree, seen map[string]bool) {
	for _, name := range names {
		key, title := localName(name), "middleware "+name
		if seen[key] {
			continue
		}
		seen[key] = true
		definition := middlewares.below(key)
		if len(definition) == 0 {
			r.guard(Unseen, title)
		}
		for _, kind := range definition.children() {
			r.useKind(kind, title, definition.below(kind))
		}
		r.use(listOf(definition["chain.middlewares"]), middlewares, seen)
	}
}

func (r *Route) useKind(kind, title string, options tree) {
	switch kind {
	case "chain":
	case "redirectscheme": // our proxy always redirects to HTTPS
		r.isPlain = true
	case "basicauth", "digestauth", "forwardauth":
		r.Guards = append(r.Guards, Guard{Kind: Password, Name: title, User: userOf(options["users"])})
	case "ipwhitelist", "ipallowlist":
		r.guard(Filter, title)
	case "stripprefix":
		r.Strips = slices.ContainsFunc(listOf(options["prefixes"]), func(prefix string) bool { return prefixOf(prefix) == r.Path })
		if !r.Strips {
			r.Omitted = append(r.Omitted, title)
		}
	case "redirectregex":
		r.redirect(options["regex"], options["replacement"], title)
	case "addprefix", "buffering", "circuitbreaker", "compress", "contenttype", "errors", "grpcweb", "headers", "inflightreq",
		"passtlsclientcert", "ratelimit", "replacepath", "replacepathregex", "retry", "stripprefixregex":
		r.Omitted = append(r.Omitted, title)
	default: // such as a plugin
		r.guard(Unseen, title)
	}
}

// redirect tries a redirect on an arbitrary page of the route, to see whether it is for a whole name.
func (r *Route) redirect(pattern, replacement, title string) {
	const page = "/some/page"
	expression, err := regexp.Compile(pattern)
	if err == nil {
		target := expression.ReplaceAllString("https://"+r.Host+page, replacement)
		host, keepsPage := strings.CutSuffix(withoutScheme(target), page)
		host = strings.TrimSuffix(host, "/")
		if keepsPage && host != r.Host && !strings.Contains(host, "/") {
			r.Redirect, r.redirectedBy = host, title
			return
		}
	}
	r.Omitted = append(r.Omitted, title)
}

func withoutScheme(address string) string {
	return strings.TrimPrefix(strings.TrimPrefix(address, "https://"), "http://")
}
