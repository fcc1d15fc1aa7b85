package systemdconf

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const (
	yes      = "1 yes y true t on"
	no       = "0 no n false f off"
	booleans = yes + " " + no
)

// IsNo reports whether a boolean is turned off.
func IsNo(value string) bool { return isAmong(strings.ToLower(value), no) }

func isAmong(value, choices string) bool { return slices.Contains(strings.Fields(choices), value) }

// checkValue says what is wrong with the value of a known key, or returns "".
func checkValue(program Program, s Setting) string {
	if program == Manager && IsCommand(s) {
		return checkCommand(s)
	}
	if program == Manager && s.Key == "Environment" {
		return checkEnvironment(s)
	}
	if s.Value == "" || strings.Contains(s.Value, "%") { // a reset, or a specifier
		return ""
	}
	_, notBare := netip.ParseAddr(s.Value)
	if s.Section == "Network" && s.Key == "Address" && notBare == nil {
		return fmt.Sprintf("Address=%s has no prefix length, so the node gets no route to its subnet; add one such as /24", s.Value)
	}
	expected := ""
	switch program {
	case Manager:
		expected = expectedOfUnit(s)
	case Networkd:
		expected = expectedOfNetwork(s)
	}
	if expected == "" {
		return ""
	}
	if strings.Contains(s.Value, " #") {
		expected += ", and a comment needs a line of its own"
	}
	return fmt.Sprintf("%s=%.60s will not work: expected %s", s.Key, s.Value, expected)
}

// expectedOfUnit describes the values of a setting that has none of them, and is otherwise "".
func expectedOfUnit(s Setting) string {
	switch s.Section + "." + s.Key {
	case "Service.Type":
		return oneOf(s.Value, "simple exec forking oneshot dbus notify notify-reload idle")
	case "Service.Restart":
		return oneOf(s.Value, "no always on-success on-failure on-abnormal on-watchdog on-abort")
	case "Service.KillMode":
		return oneOf(s.Value, "control-group mixed process none")
	case "Unit.DefaultDependencies", "Service.RemainAfterExit", "Service.DynamicUser", "Service.NoNewPrivileges", "Timer.Persistent", "Socket.Accept":
		return unless(isAmong(strings.ToLower(s.Value), booleans), "yes or no")
	case "Timer.OnCalendar":
		return unless(looksLikeCalendar(s.Value), "a time such as 'daily' or 'Mon *-*-* 03:00'; see systemd.time(7)")
	case "Unit.After", "Unit.Before", "Unit.Wants", "Unit.Requires", "Unit.BindsTo", "Unit.PartOf", "Unit.Conflicts":
		isNoUnit := func(word string) bool { return !unitName().MatchString(word) }
		return unless(!slices.ContainsFunc(strings.Fields(s.Value), isNoUnit), "whole unit names such as docker.service, separated by spaces")
	}
	if strings.HasSuffix(s.Key, "Sec") && !strings.HasSuffix(s.Key, "NSec") {
		return unless(timeSpan().MatchString(s.Value), "a time span such as 90, 30s or 5min")
	}
	return ""
}

const deviceKinds = `bareudp batadv bond bridge dummy erspan fou geneve gre gretap ifb ip6gre ip6gretap ip6tnl ipip ipoib ipvlan ipvtap l2tp
	macsec macvlan macvtap netdevsim nlmon sit tap tun vcan veth vlan vrf vti vti6 vxcan vxlan wireguard wlan xfrm`

// expectedOfNetwork is expectedOfUnit for .network and .netdev files.
func expectedOfNetwork(s Setting) string {
	switch s.Section + "." + s.Key {
	case "Network.Address", "Address.Address":
		_, err := netip.ParsePrefix(s.Value)
		_, notBare := netip.ParseAddr(s.Value)
		return unless(err == nil || notBare == nil, "one address with a prefix length, such as 192.0.2.5/24")
	case "Network.Gateway", "Route.Gateway":
		_, err := netip.ParseAddr(s.Value)
		return unless(err == nil || isAmong(s.Value, "_dhcp _dhcp4 _ipv6ra"), "one IP address")
	case "Network.DNS":
		return unless(!slices.ContainsFunc(strings.Fields(s.Value), isNoServer), "IP addresses, separated by spaces")
	case "NetDev.Kind":
		return unless(isAmong(s.Value, deviceKinds), "a kind of device such as bond, bridge, vlan or wireguard")
	case "VLAN.Id":
		id, err := strconv.ParseUint(s.Value, 0, 16)
		return unless(err == nil && id <= 4094, "a number from 0 to 4094")
	case "Network.DHCP":
		return unless(isAmong(strings.ToLower(s.Value), booleans+" ipv4 ipv6 none both v4 v6"), "yes, no, ipv4 or ipv6")
	}
	return ""
}

// isNoServer reads ADDRESS[:PORT][%INTERFACE][#NAME].
func isNoServer(word string) bool {
	word, _, _ = strings.Cut(word, "#")
	_, notAddress := netip.ParseAddr(word)
	_, notWithPort := netip.ParseAddrPort(word)
	return notAddress != nil && notWithPort != nil
}

func unless(valid bool, expected string) string {
	if valid {
		return ""
	}
	return expected
}

func oneOf(value, choices string) string {
	return unless(isAmong(value, choices), "one of "+strings.ReplaceAll(choices, " ", ", "))
}

var unitName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[\w:.\\@-]+\.(service|socket|target|device|mount|automount|swap|timer|path|slice|scope)$`)
})

var timeSpan = sync.OnceValue(func() *regexp.Regexp {
	const units = `usec|us|µs|μs|msec|ms|seconds?|sec|s|minutes?|min|m|hours?|hr|h|days?|d|weeks?|w|months?|M|years?|y`
	return regexp.MustCompile(`^(infinity|(\+?(\d+|\d*\.\d+)\s*(` + units + `)?\s*)+)$`)
})

var calendar = sync.OnceValue(func() *regexp.Regexp {
	const (
		named    = `minutely|hourly|daily|weekly|monthly|quarterly|yearly|ann?ually|(semi|bi)-?annually`
		weekdays = `((mon|tue|wed|thu|fri|sat|sun)[a-z]*(\.\.|[,-])?)+`
		field    = `[\d*.,/]+`
		date     = field + `([-~]` + field + `){1,2}`
		clock    = field + `(:` + field + `){1,2}`
		zone     = `[a-z][\w/+-]*`
	)
	return regexp.MustCompile(`(?i)^(@\d+ |((` + named + `) |(` + weekdays + ` )?(` + date + ` )?(` + clock + ` )?))(` + zone + ` )?$`)
})

// looksLikeCalendar checks the shape of a calendar event, and so catches cron's syntax and prose.
// It does not check the ranges of the numbers.
func looksLikeCalendar(value string) bool {
	parts := calendar().FindStringSubmatch(strings.Join(strings.Fields(value), " ") + " ")
	return parts != nil && parts[1] != "" // a time zone alone is no event
}
