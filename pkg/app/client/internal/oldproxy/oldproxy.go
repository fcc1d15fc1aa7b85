// Package oldproxy reads the labels and variables with which containers configure Traefik, nginx-proxy and
// caddy-docker-proxy, and writes the x-corebox settings that do the same. It has no I/O. It runs on the workstation, where
// package plan calls it.
//
// Those programs accept more than this package understands. A setting that may keep visitors out, and that the package
// cannot see or does not know, becomes a Guard. No result has a password or its hash.
package oldproxy

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A Proxy names one of the programs for people.
type Proxy string

// The proxies.
const (
	Traefik Proxy = "Traefik"
	Nginx   Proxy = "nginx-proxy"
	Caddy   Proxy = "caddy-docker-proxy"
)

// A Container is what a proxy knows of a container.
type Container struct {
	// Service is its name in the project, and is empty for a container of another project.
	Service             string
	Image               string // as OfImage takes it
	Labels, Environment map[string]string
	Args                []string
	// Targets are the paths of its mounts.
	Targets []string
	// Port is its only port, or 0 if that is not known.
	Port uint16
}

// A Route leads the requests for a name and a path to a container.
type Route struct {
	Proxy Proxy
	// Host is empty if the route is for a pattern of names, or for all.
	Host string
	// Path is a prefix without a slash at its end, so it is empty for the whole site. Strips says that the container does not get it.
	Path   string
	Strips bool
	Port   uint16 // 0 if it is not known
	// Redirect is the name to which visitors are sent instead.
	Redirect string
	Guards   []Guard
	// Omitted names the settings that keep nobody out, and that x-corebox does not have.
	Omitted []string

	redirectedBy string // the setting that has the Redirect
	isPlain      bool   // it only sends the visitors of plain HTTP to HTTPS
}

// A Guard keeps some visitors out.
type Guard struct {
	Kind GuardKind
	// Name is the setting as its owner knows it, such as "middleware staff".
	Name string
	// User is the first one of a Password, if that is known.
	User string
}

// A GuardKind classifies a Guard.
type GuardKind int

// The kinds.
const (
	Password  GuardKind = iota // or another login
	Filter                     // by the visitor's address
	Condition                  // a part of a rule, which only some requests meet
	Unseen                     // defined elsewhere or not understood, so it may be any of the others, or harmless
)

// Routes returns what the proxies do for one of the containers of a host. The others can define middlewares, or be a proxy.
func Routes(c Container, host []Container) []Route {
	return slices.Concat(traefikRoutes(c, host), traefik1Routes(c), nginxRoutes(c, host), caddyRoutes(c, host))
}

// OfImage returns the proxy that an image has, or "". It takes a name like that of project.Service.ImageName.
func OfImage(name string) Proxy {
	return map[string]Proxy{"traefik": Traefik, "nginx-proxy": Nginx, "docker-gen": Nginx, "caddy-docker-proxy": Caddy}[name]
}

func (r *Route) guard(kind GuardKind, name string) {
	r.Guards = append(r.Guards, Guard{Kind: kind, Name: name})
}

// Serves reports whether the container gets the requests, and no redirect ends them.
func (r Route) Serves() bool { return r.Redirect == "" && !r.isPlain }

// at returns a copy of a route for a name, which may be a pattern.
func (r Route) at(host string) Route {
	r.Guards, r.Omitted = slices.Clone(r.Guards), slices.Clone(r.Omitted)
	r.Host = strings.TrimSuffix(strings.ToLower(host), ".")
	if strings.ContainsAny(host, "*~{") {
		r.Host = ""
	}
	return r
}

// prefixOf turns /api, /api/ and /api/* into a Route's Path.
func prefixOf(path string) string { return strings.TrimRight(path, "/*") }

// PortOf returns the number of a port, or 0 for any other text.
func PortOf(text string) uint16 {
	port, err := strconv.ParseUint(strings.TrimSpace(text), 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}

// listOf splits at commas and spaces.
func listOf(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// userOf returns the first name in a list of NAME:HASH.
func userOf(users string) string {
	user, _, hasHash := strings.Cut(strings.TrimSpace(users), ":")
	if !hasHash {
		return ""
	}
	return user
}

// A tree has labels by their keys, whose levels are separated by dots.
type tree map[string]string

// below returns the labels under a key, without that part of their keys.
func (t tree) below(key string) tree {
	found := tree{}
	for name, value := range t {
		if rest, isBelow := strings.CutPrefix(name, key+"."); isBelow {
			found[rest] = value
		}
	}
	return found
}

// children returns the first levels of the keys, in order.
func (t tree) children() []string {
	found := map[string]bool{}
	for name := range t {
		first, _, _ := strings.Cut(name, ".")
		found[first] = true
	}
	return slices.Sorted(maps.Keys(found))
}
