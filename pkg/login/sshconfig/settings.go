package sshconfig

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/authorized"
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

func (d Directive) conditional() bool {
	return slices.ContainsFunc(d.Match, func(c Criterion) bool { return c.Kind != "all" })
}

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
	if matched["subsystem"] != nil { // each name is a setting of its own
		matched["subsystem"] = append(matched["subsystem"], s["subsystem"]...)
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
	case "host": // no name is looked up
		return matchList(strings.Split(strings.ToLower(c.Patterns), ","), l.From.String())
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

// Args returns the arguments of a keyword, or its default.
func (s Settings) Args(key string) []string {
	k := keywords()[key]
	if len(s[key]) == 0 || k.is(fixed) {
		return strings.Fields(k.byDefault)
	}
	if !k.is(repeats) {
		return s[key][0].Args
	}
	return lists.FlatMap(s[key], func(d Directive) []string { return d.Args })
}

// Value returns the first argument of a keyword, or "".
func (s Settings) Value(key string) string {
	if args := s.Args(key); len(args) > 0 {
		return args[0]
	}
	return ""
}

// Command returns the words of a keyword that takes a command line.
func (s Settings) Command(key string) []string {
	list, _ := words(s.Value(key)) // checked when it was read
	return list
}

// Number returns a numeric setting, or 0 for "none".
func (s Settings) Number(key string) int {
	n, _ := strconv.Atoi(s.Value(key))
	return n
}

// Time returns a setting that is a time, or 0 for "none".
func (s Settings) Time(key string) time.Duration {
	d, _ := parseTime(s.Value(key))
	return d
}

// Is reports whether a keyword has a value, in any case.
func (s Settings) Is(key, value string) bool { return strings.EqualFold(s.Value(key), value) }

// Has reports whether a keyword has a value other than "none".
func (s Settings) Has(key string) bool { return s.Value(key) != "" && !s.Is(key, "none") }

// An Endpoint is the arguments of net.Listen.
type Endpoint struct{ Network, Address string }

// Endpoints combines Port, ListenAddress and AddressFamily.
func (s Settings) Endpoints() []Endpoint {
	var list []Endpoint
	addresses := s.Args("listenaddress")
	if len(addresses) == 0 {
		addresses = []string{""}
	}
	for _, address := range addresses {
		host, ownPort, _ := splitAddress(address) // checked when it was read
		ip, _ := netip.ParseAddr(host)
		network := "tcp" // which takes 0.0.0.0 for both families
		if s.Is("addressfamily", "inet") || ip.Is4() && !s.Is("addressfamily", "inet6") {
			network = "tcp4"
		} else if s.Is("addressfamily", "inet6") || ip.Is6() {
			network = "tcp6"
		}
		for _, port := range s.Args("port") {
			list = lists.AppendNew(list, Endpoint{network, net.JoinHostPort(host, cmp.Or(ownPort, port))})
		}
	}
	return list
}
