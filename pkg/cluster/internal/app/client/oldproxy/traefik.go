package oldproxy

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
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
	labels := traefikLabels(c).below("http")
	routers := labels.below("routers")
	if len(routers) == 0 {
		return nil
	}
	middlewares := tree{} // all containers share their names
	for _, other := range append(slices.Clone(host), c) {
		maps.Copy(middlewares, traefikLabels(other).below("http.middlewares"))
	}
	for _, name := range routers.children() {
		router := routers.below(name)
		if strings.HasSuffix(router["service"], "@internal") { // such as Traefik's dashboard
			continue
		}
		base := Route{Proxy: Traefik, Port: cmp.Or(traefikPort(labels.below("services"), router["service"]), c.Port)}
		if options := router["tls.options"]; options != "" && options != "default" { // which can require a client certificate
			base.guard(Unseen, "tls.options "+options)
		}
		rule := parseRule(cmp.Or(router["rule"], "HostRegexp(`.*`)")) // the default rule is a setting of Traefik
		used := append(middlewaresOfEntryPoints(host, router["entrypoints"]), listOf(router["middlewares"])...)
		for _, r := range routesOf(rule, base, "rule of the router "+name) {
			r.use(used, middlewares, map[string]bool{})
			all = append(all, r)
		}
	}
	return all
}

// traefikPort takes a container's only service for a router that names none.
func traefikPort(services tree, name string) uint16 {
	if names := services.children(); name == "" && len(names) == 1 {
		name = names[0]
	}
	return PortOf(services[localName(name)+".loadbalancer.server.port"])
}

// localName returns the key of a service or a middleware among the labels.
func localName(name string) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(name), "@docker"), "@swarm")
}

var entryPointOption = regexp.MustCompile(`(?i)(?:--|TRAEFIK_)entrypoints[._]([^._\s]+)[._]http[._]middlewares[= ](\S+)`)

// middlewaresOfEntryPoints returns the middlewares that Traefik's own options put before a router. A router without entry points has all.
func middlewaresOfEntryPoints(host []Container, entryPoints string) (names []string) {
	for _, c := range host {
		options := slices.Clone(c.Args)
		for _, name := range slices.Sorted(maps.Keys(c.Environment)) {
			options = append(options, name+"="+c.Environment[name])
		}
		for _, option := range entryPointOption.FindAllStringSubmatch(strings.Join(options, " "), -1) {
			if entryPoints == "" || slices.Contains(listOf(strings.ToLower(entryPoints)), strings.ToLower(option[1])) {
				names = append(names, listOf(option[2])...)
			}
		}
	}
	return names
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
	case "chain", "redirectscheme": // our proxy always redirects to HTTPS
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
