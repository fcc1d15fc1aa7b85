package oldproxy

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// This file reads the labels of caddy-docker-proxy: https://github.com/lucaslorentz/caddy-docker-proxy#labels-to-caddyfile-conversion

var (
	caddyBlock = pattern(`^caddy(_\d+)?$`)
	// caddyNumbers order a directive, or keep it apart from others of its name.
	caddyNumbers   = pattern(`^\d+_|_\d+$`)
	caddyUpstreams = pattern(`upstreams(?:\s+"?https?"?)?\s+(\d+)|:(\d+)\s*$`)
	caddyAddresses = pattern(`\b(remote_ip|client_ip)\b`)
	caddyRedirect  = pattern(`^https?://([^/{\s]+)\{uri\}`)
)

// caddyBlocks returns the directives of a container's sites and snippets, by each of their addresses.
func caddyBlocks(c Container) map[string][]tree {
	blocks := map[string][]tree{}
	for _, key := range slices.Sorted(maps.Keys(c.Labels)) {
		if !caddyBlock().MatchString(key) {
			continue
		}
		for _, address := range listOf(c.Labels[key]) {
			host, _, _ := strings.Cut(withoutScheme(address), ":")
			blocks[host] = append(blocks[host], tree(c.Labels).below(key))
		}
	}
	return blocks
}

func caddyRoutes(c Container, host []Container) (all []Route) {
	own := caddyBlocks(c)
	if len(own) == 0 {
		return nil
	}
	merged := map[string][]tree{} // Caddy gets one site for the blocks of all containers
	for _, other := range append(slices.Clone(host), c) {
		for address, blocks := range caddyBlocks(other) {
			merged[address] = append(merged[address], blocks...)
		}
	}
	for _, address := range slices.Sorted(maps.Keys(own)) {
		if strings.HasPrefix(address, "(") { // a snippet
			continue
		}
		name, prefix, _ := strings.Cut(address, "/")
		base := Route{Proxy: Caddy, Path: prefixOf("/" + prefix), Port: c.Port}.at(name)
		base.inspect(address, merged, map[string]bool{})
		count := len(all)
		for _, block := range own[address] {
			all = append(all, base.handlers(block, block)...)
		}
		if len(all) == count { // a snippet may have the handler
			all = append(all, base)
		}
	}
	return all
}

// handlers returns a route for each reverse_proxy, and for each redir of a whole name. site has the named matchers.
func (r Route) handlers(block, site tree) (all []Route) {
	for _, key := range block.children() {
		inner, args := r, strings.Fields(block[key])
		if len(args) > 0 && strings.HasPrefix(args[0], "/") {
			inner.Path = prefixOf(args[0])
		}
		if len(args) > 0 && strings.HasPrefix(args[0], "@") {
			inner = r.matching(args[0], site)
		}
		switch directive := caddyNumbers().ReplaceAllString(key, ""); directive {
		case "handle", "handle_path", "route":
			inner.Strips = inner.Strips || directive == "handle_path"
			all = append(all, inner.handlers(block.below(key), site)...)
		case "uri":
			r.Strips = r.Strips || len(args) == 2 && args[0] == "strip_prefix" && prefixOf(args[1]) == r.Path
		case "reverse_proxy":
			if port := caddyUpstreams().FindStringSubmatch(block[key]); port != nil {
				inner.Port = PortOf(cmp.Or(port[1], port[2]))
			} else if strings.Contains(block[key], "upstreams") {
				inner.Port = 80
			}
			all = append(all, inner)
		case "redir":
			if target := caddyRedirect().FindStringSubmatch(block[key]); target != nil && target[1] != r.Host {
				inner.Redirect, inner.redirectedBy = target[1], "directive redir"
				all = append(all, inner)
			}
		}
	}
	for i := range all { // Caddy runs uri before reverse_proxy, whatever their order
		all[i].Strips = all[i].Strips || r.Strips
	}
	return all
}

// matching returns a route for the requests that meet a named matcher. It understands one name, as a wildcard site has, or one prefix.
func (r Route) matching(name string, site tree) Route {
	words := strings.Fields(site[name])
	options := site.below(name)
	for _, key := range slices.Sorted(maps.Keys(options)) {
		words = slices.Concat(words, []string{key}, strings.Fields(options[key]))
	}
	switch {
	case len(words) == 2 && words[0] == "host":
		return r.at(words[1])
	case len(words) == 2 && words[0] == "path" && strings.HasSuffix(words[1], "*"):
		r.Path = prefixOf(words[1])
	default:
		r.Guards = append(slices.Clone(r.Guards), Guard{Kind: Condition, Name: "matcher " + name})
	}
	return r
}

// inspect adds the guards and the omitted directives of a site or a snippet. seen ends a snippet that imports itself.
func (r *Route) inspect(address string, blocks map[string][]tree, seen map[string]bool) {
	if seen[address] {
		return
	}
	seen[address] = true
	for _, block := range blocks[address] {
		for _, key := range slices.Sorted(maps.Keys(block)) {
			directive, options := directiveOf(key)
			snippet, _, _ := strings.Cut(strings.TrimSpace(block[key]), " ")
			switch {
			case directive != "import":
				r.inspectDirective(directive, options, block[key])
			case len(blocks["("+snippet+")"]) > 0:
				r.inspect("("+snippet+")", blocks, seen)
			default:
				r.guard(Unseen, "import "+snippet)
			}
		}
	}
}

// directiveOf returns the first level of a key that does not just group others, and the rest of the key.
func directiveOf(key string) (directive, options string) {
	for options = key; options != ""; {
		directive, options, _ = strings.Cut(options, ".")
		directive = caddyNumbers().ReplaceAllString(directive, "")
		if !slices.Contains([]string{"handle", "handle_path", "route"}, directive) {
			return directive, options
		}
	}
	return "", ""
}

func (r *Route) inspectDirective(directive, options, value string) {
	title := "directive " + directive
	if strings.HasPrefix(directive, "@") {
		if caddyAddresses().MatchString(caddyNumbers().ReplaceAllString(options, "") + " " + value) {
			r.guard(Filter, "matcher "+directive)
		}
		return
	}
	switch directive {
	case "", "reverse_proxy":
	case "basicauth", "basic_auth":
		r.Guards = append(r.Guards, Guard{Kind: Password, Name: title, User: options})
	case "forward_auth", "authorize":
		r.guard(Password, title)
	case "tls":
		if strings.Contains(options, "client_auth") {
			r.guard(Password, "directive client_auth")
		}
	case "uri":
		if !strings.HasPrefix(value, "strip_prefix") {
			r.Omitted = append(r.Omitted, title)
		}
	case "encode", "file_server", "handle_errors", "header", "log", "php_fastcgi", "redir", "request_body", "request_header", "rewrite", "root", "try_files":
		r.Omitted = append(r.Omitted, title)
	default: // respond and abort often block a path
		r.guard(Unseen, title)
	}
}
