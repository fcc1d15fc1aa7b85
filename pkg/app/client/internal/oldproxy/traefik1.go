package oldproxy

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// This file reads the labels of Traefik 1: https://doc.traefik.io/traefik/v1.7/configuration/backends/docker/

// traefik1Routes reads traefik.frontend, or else each traefik.SEGMENT, for which the former has the defaults.
func traefik1Routes(c Container) (all []Route) {
	labels := traefikLabels(c)
	for _, name := range labels.children() {
		if segment := labels.below(name); segment["port"] != "" || len(segment.below("frontend")) > 0 {
			merged := maps.Clone(labels)
			maps.Copy(merged, segment)
			all = append(all, frontendRoutes(merged, c)...)
		}
	}
	if len(all) == 0 && len(labels.below("frontend")) > 0 {
		return frontendRoutes(labels, c)
	}
	return all
}

func frontendRoutes(labels tree, c Container) []Route {
	frontend := labels.below("frontend")
	base := Route{Proxy: Traefik, Port: cmp.Or(PortOf(labels["port"]), c.Port)}
	isLogin := func(kind string) bool { return kind != "headerfield" }
	if slices.ContainsFunc(frontend.below("auth").children(), isLogin) {
		user := userOf(cmp.Or(frontend["auth.basic.users"], frontend["auth.basic"]))
		base.Guards = append(base.Guards, Guard{Kind: Password, Name: "label frontend.auth", User: user})
	}
	if cmp.Or(frontend["whitelist.sourcerange"], frontend["whitelistsourcerange"]) != "" {
		base.guard(Filter, "label frontend.whiteList")
	}
	for _, key := range []string{"errors", "headers", "ratelimit"} {
		if len(frontend.below(key)) > 0 {
			base.Omitted = append(base.Omitted, "label frontend."+key)
		}
	}
	all := routesOf(parseRule1(frontend["rule"]), base, "label frontend.rule")
	if pattern := frontend["redirect.regex"]; pattern != "" {
		for i := range all {
			all[i].redirect(pattern, frontend["redirect.replacement"], "label frontend.redirect")
		}
	}
	return all
}

// parseRule1 reads a rule such as "Host:a,b;PathPrefixStrip:/c", by writing it in the syntax of version 2.
func parseRule1(rule string) []alternative {
	matchers := []string{"HostRegexp(`.*`)"}
	for clause := range strings.SplitSeq(rule, ";") {
		if name, args, hasArgs := strings.Cut(clause, ":"); hasArgs {
			matchers = append(matchers, name+"(`"+strings.Join(listOf(args), "`,`")+"`)")
		}
	}
	return parseRule(strings.Join(matchers, " && "))
}
