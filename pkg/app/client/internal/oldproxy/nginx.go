package oldproxy

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// This file reads the variables of nginx-proxy: https://github.com/nginx-proxy/nginx-proxy/tree/main/docs

// A location is an entry of VIRTUAL_HOST_MULTIPORTS.
type location struct{ Port, Dest, Proto string }

func nginxRoutes(c Container, host []Container) (all []Route) {
	base := Route{Proxy: Nginx}
	sites, err := nginxSites(c.Environment)
	if err != nil {
		base.guard(Unseen, "variable VIRTUAL_HOST_MULTIPORTS")
		sites = map[string]map[string]location{"": nil}
	}
	if len(sites) == 0 {
		return nil
	}
	if c.Environment["NETWORK_ACCESS"] == "internal" {
		base.guard(Filter, "variable NETWORK_ACCESS")
	}
	for _, dir := range nginxDirectories(host) {
		base.guard(Unseen, "directory "+dir)
	}
	for _, name := range slices.Sorted(maps.Keys(sites)) {
		locations := sites[name]
		if len(locations) == 0 {
			locations = map[string]location{"/": {}}
		}
		for _, prefix := range slices.Sorted(maps.Keys(locations)) {
			all = append(all, locations[prefix].route(base.at(name), prefix, c))
		}
	}
	return all
}

// nginxSites returns the locations by their names and paths.
func nginxSites(variables map[string]string) (sites map[string]map[string]location, err error) {
	if text := variables["VIRTUAL_HOST_MULTIPORTS"]; text != "" { // which overrides the other variables
		err = yaml.Unmarshal([]byte(text), &sites)
		return sites, err
	}
	sites = map[string]map[string]location{}
	for _, name := range listOf(variables["VIRTUAL_HOST"]) {
		sites[name] = map[string]location{variables["VIRTUAL_PATH"]: {variables["VIRTUAL_PORT"], variables["VIRTUAL_DEST"], variables["VIRTUAL_PROTO"]}}
	}
	return sites, nil
}

func (l location) route(r Route, prefix string, c Container) Route {
	r.Port, r.Path, r.Strips = cmp.Or(PortOf(l.Port), c.Port), prefixOf(prefix), l.Dest == "/"
	if l.Dest != "" && !r.Strips {
		r.Omitted = append(r.Omitted, "variable VIRTUAL_DEST")
	}
	if l.Proto != "" && l.Proto != "http" {
		r.Omitted = append(r.Omitted, "variable VIRTUAL_PROTO")
	}
	return r
}

// nginxDirectories returns where the proxy may have passwords or filters, of which a site's own container shows nothing.
func nginxDirectories(host []Container) (dirs []string) {
	const passwords, snippets = "/etc/nginx/htpasswd", "/etc/nginx/vhost.d"
	isSeen := false
	for _, c := range host {
		if OfImage(c.Image) != Nginx {
			continue
		}
		isSeen = true
		for _, dir := range []string{passwords, snippets} {
			overlaps := func(target string) bool { return strings.HasPrefix(target+"/", dir+"/") || target == path.Dir(dir) }
			if slices.ContainsFunc(c.Targets, overlaps) {
				dirs = append(dirs, dir)
			}
		}
	}
	if !isSeen {
		return []string{passwords}
	}
	return dirs
}
