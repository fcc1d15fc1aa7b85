package authorized

import (
	"net/netip"
	"strings"
)

// Matches says whether an address fits one of the patterns (ssh_config(5), PATTERNS) and
// none of those that begin with "!". A pattern is an address with * and ?, or a network as
// in 10.0.0.0/8. Names of hosts fit nothing: they would be the word of whoever runs the
// reverse DNS of an address. A list that CheckPatterns rejects matches nothing.
func Matches(patterns []string, from netip.Addr) bool {
	if CheckPatterns(patterns) != nil {
		return false
	}
	from = from.Unmap().WithZone("")
	matched := false
	for _, pattern := range patterns {
		excluded, isExclusion := strings.CutPrefix(strings.TrimSpace(pattern), "!")
		if isExclusion { // read generously, unlike what admits
			pattern = excluded
			if address, err := netip.ParseAddr(pattern); err == nil {
				pattern = address.Unmap().WithZone("").String()
			}
		}
		if !fits(pattern, from) {
			continue
		}
		if isExclusion {
			return false
		}
		matched = true
	}
	return matched
}

func fits(pattern string, from netip.Addr) bool {
	if network, err := netip.ParsePrefix(pattern); err == nil {
		return network.Contains(from)
	}
	if address, err := netip.ParseAddr(pattern); err == nil {
		return address == from
	}
	return glob(strings.ToLower(pattern), from.String())
}

// glob knows * and ?, and nothing else.
func glob(pattern, s string) bool {
	star, mark, i, j := -1, 0, 0, 0
	for j < len(s) {
		switch {
		case i < len(pattern) && pattern[i] == '*':
			star, mark = i, j
			i++
		case i < len(pattern) && (pattern[i] == '?' || pattern[i] == s[j]):
			i++
			j++
		case star >= 0:
			mark++
			i, j = star+1, mark
		default:
			return false
		}
	}
	return strings.Trim(pattern[i:], "*") == ""
}

// MayOpen says whether a connection may be forwarded to a host and port.
func (r Rights) MayOpen(host, port string) bool {
	return r.Forwarding && listed(r.Open, port, func(allowed string) bool { return allowed == "*" || allowed == host })
}

// MayListen says whether a port of the node may be forwarded to the client.
func (r Rights) MayListen(host, port string) bool {
	return r.Forwarding && listed(r.Listen, port, func(allowed string) bool { return glob(allowed, strings.ToLower(host)) })
}

func listed(entries []string, port string, fitsHost func(string) bool) bool {
	for _, entry := range entries {
		allowedHost, allowedPort := "*", entry
		if i := strings.LastIndexByte(entry, ':'); i >= 0 {
			allowedHost, allowedPort = strings.Trim(entry[:i], "[]"), entry[i+1:]
		}
		if fitsHost(allowedHost) && (allowedPort == "*" || allowedPort == port) {
			return true
		}
	}
	return len(entries) == 0
}
