package kmod

import "strings"

// Match says whether a name fits a pattern with *, ? and [...], as in fnmatch(3) without
// flags: a slash is like any other letter.
func Match(pattern, name string) bool {
	// star and retry are where to go back to when what follows a * does not fit.
	star, retry := -1, 0
	p, n := 0, 0
	for n < len(name) {
		if p < len(pattern) && pattern[p] == '*' {
			star, retry = p, n
			p++
			continue
		}
		if length, ok := matchOne(pattern[p:], name[n]); ok {
			p += length
			n++
			continue
		}
		if star < 0 {
			return false
		}
		retry++
		p, n = star+1, retry
	}
	return strings.Trim(pattern[p:], "*") == ""
}

// matchOne compares the first element of a pattern with c and returns its length.
func matchOne(pattern string, c byte) (length int, ok bool) {
	if pattern == "" {
		return 0, false
	}
	end := strings.IndexByte(pattern, ']')
	if pattern[0] != '[' || end < 0 {
		return 1, pattern[0] == '?' || pattern[0] == c
	}
	set := pattern[1:end]
	negated := strings.HasPrefix(set, "!") || strings.HasPrefix(set, "^")
	if negated {
		set = set[1:]
	}
	found := false
	for i := 0; i < len(set); i++ {
		if i+2 < len(set) && set[i+1] == '-' {
			found = found || set[i] <= c && c <= set[i+2]
			i += 2
			continue
		}
		found = found || set[i] == c
	}
	return end + 1, found != negated
}
