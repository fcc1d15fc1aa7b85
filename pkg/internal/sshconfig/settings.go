package sshconfig

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/sshd/authorized"
)

// A Login is who connects, and between which addresses.
type Login struct {
	User   string
	Groups []string
	From   netip.Addr
	To     netip.AddrPort
}

// Settings are the directives in force, by keyword in lower case. The first one counts,
// except for keywords that make a list.
type Settings map[string][]Directive

// Global returns the settings that hold before the user is known.
func (c Config) Global() Settings {
	s := Settings{}
	for _, d := range c {
		if !d.conditional() {
			s[d.Key] = append(s[d.Key], d)
		}
	}
	return s
}

// Every returns all arguments that a keyword has anywhere, whatever the Match block.
func (c Config) Every(key string) []string {
	var args []string
	for _, d := range c {
		if d.Key == key {
			args = append(args, d.Args...)
		}
	}
	return args
}

// For returns the settings for a login: those of its Match blocks replace the global ones.
func (c Config) For(l Login) Settings {
	s, matched := c.Global(), Settings{}
	for _, d := range c {
		if len(d.Match) > 0 && !slices.ContainsFunc(d.Match, func(c Criterion) bool { return !l.meets(c) }) {
			matched[d.Key] = append(matched[d.Key], d)
		}
	}
	maps.Copy(s, matched)
	return s
}

func (l Login) meets(c Criterion) bool {
	patterns := strings.Split(c.Patterns, ",")
	switch c.Kind {
	case "user":
		return matchList(patterns, l.User)
	case "group":
		return matchList(patterns, l.Groups...)
	case "address":
		return authorized.Matches(patterns, l.From)
	case "localaddress":
		return authorized.Matches(patterns, l.To.Addr())
	case "localport":
		return strings.TrimLeft(c.Patterns, "0") == strconv.Itoa(int(l.To.Port()))
	}
	return true
}

// matchList reports whether a name matches a pattern, and none matches one with "!".
func matchList(patterns []string, names ...string) bool {
	matched := false
	for _, pattern := range patterns {
		if pattern, negated := strings.CutPrefix(pattern, "!"); matchAny(pattern, names) {
			if negated {
				return false
			}
			matched = true
		}
	}
	return matched
}

func matchAny(pattern string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return authorized.MatchName(pattern, name) })
}

// Args returns the arguments of a keyword, or the defaults.
func (s Settings) Args(key string, defaults ...string) []string {
	if list := s[key]; len(list) > 0 {
		return list[0].Args
	}
	return defaults
}

// Number returns a numeric setting, or the default.
func (s Settings) Number(key string, byDefault int) int {
	if n, err := strconv.Atoi(s.Args(key, "")[0]); err == nil {
		return n
	}
	return byDefault
}

func (s Settings) is(key, value string) bool { return strings.EqualFold(s.Args(key, "")[0], value) }

func (s Settings) list(key string, defaults ...string) []string {
	if len(s[key]) == 0 {
		return defaults
	}
	var args []string
	for _, d := range s[key] {
		args = append(args, d.Args...)
	}
	return args
}

// An Endpoint is the arguments of net.Listen.
type Endpoint struct{ Network, Address string }

// Endpoints combines Port, ListenAddress and AddressFamily.
func (s Settings) Endpoints() []Endpoint {
	var list []Endpoint
	for _, address := range s.list("listenaddress", "") {
		host, ownPort, _ := splitAddress(address) // checked when it was read
		ip, _ := netip.ParseAddr(host)
		network := "tcp" // which takes 0.0.0.0 for both families
		if s.is("addressfamily", "inet") || ip.Is4() && !s.is("addressfamily", "inet6") {
			network = "tcp4"
		} else if s.is("addressfamily", "inet6") || ip.Is6() {
			network = "tcp6"
		}
		for _, port := range s.list("port", "22") {
			if e := (Endpoint{network, net.JoinHostPort(host, cmp.Or(ownPort, port))}); !slices.Contains(list, e) {
				list = append(list, e)
			}
		}
	}
	return list
}

// Algorithms returns those of ours that a keyword such as "ciphers" leaves. It is never nil.
func (s Settings) Algorithms(key string, ours ...string) []string {
	list, remove := strings.CutPrefix(s.Args(key, "*")[0], "-")
	left := []string{}
	for _, name := range ours {
		if strings.IndexAny(list, "+^") == 0 || matchList(strings.Split(list, ","), name) != remove {
			left = append(left, name)
		}
	}
	return left
}
