package sshconfig

import (
	"net/netip"
	"slices"
	"strings"
)

// reviewWhole reports what is wrong between directives.
func (list *Problems) reviewWhole(c Config) {
	global := c.Global()
	for _, key := range []string{"ciphers", "kexalgorithms", "macs"} {
		if len(global.Algorithms(key)) > 0 {
			continue
		}
		severity := Fatal
		if key == "macs" && len(global.Transport().Ciphers) > 0 {
			severity = Invalid
		}
		supported, _ := catalogOf(key)
		list.add(severity, global[key][0], "no supported algorithm is left; these are %s",
			strings.Join(supported.standard, ","))
	}
	for _, key := range []string{"authorizedkeyscommand", "authorizedprincipalscommand"} {
		if global.Has(key) && !global.Has(key+"user") {
			list.add(Invalid, global[key][0], "needs %sUser", global[key][0].Name)
		}
	}
	list.reviewListeners(global)
	list.reviewSubsystems(global)
	list.reviewMethods(c)
	if d := global["authenticationmethods"]; d != nil && !global.hasEnabledMethods() {
		list.add(Invalid, d[0], "every list has a method that is turned off")
	}
	if global.AsksForDNS() {
		list.reviewHostNames(c)
	}
}

func (list *Problems) reviewListeners(global Settings) {
	for _, d := range global["listenaddress"] {
		host, _, _ := splitAddress(d.Args[0]) // checked when it was read
		address, err := netip.ParseAddr(host)
		isWrongFamily := address.Is4() && global.Is("addressfamily", "inet6") || address.Is6() && global.Is("addressfamily", "inet")
		switch {
		case isWrongFamily:
			list.add(Invalid, d, "%s is not of the AddressFamily", host)
		case err != nil && strings.Trim(host, "0123456789.") == "":
			list.add(Invalid, d, "%q is not an address", host)
		}
	}
}

func (list *Problems) reviewSubsystems(global Settings) {
	seen := map[string]bool{}
	for _, d := range global["subsystem"] {
		if seen[d.Args[0]] {
			list.add(Invalid, d, "%s is already defined", d.Args[0])
		}
		seen[d.Args[0]] = true
	}
}

// reviewMethods refuses an "any" that follows other global AuthenticationMethods, which it cannot undo.
func (list *Problems) reviewMethods(c Config) {
	isSet := false
	for _, d := range c {
		if d.Key != "authenticationmethods" || len(d.Match) > 0 {
			continue
		}
		if isSet && slices.Contains(d.Args, "any") {
			list.add(Invalid, d, `"any" must be the only value, and an earlier line has set one`)
		}
		isSet = true
	}
}

// hasEnabledMethods reports whether OpenSSH would find a list of AuthenticationMethods whose
// methods are all turned on.
func (s Settings) hasEnabledMethods() bool {
	isOff := func(method string) bool {
		name, _, _ := strings.Cut(method, ":")
		key, onByDefault := "", true
		switch name {
		case "publickey":
			key = "pubkeyauthentication"
		case "password":
			key = "passwordauthentication"
		case "keyboard-interactive":
			key = "kbdinteractiveauthentication"
		case "hostbased":
			key, onByDefault = "hostbasedauthentication", false
		case "gssapi-with-mic", "gssapi-keyex":
			key, onByDefault = "gssapiauthentication", false
		}
		if s[key] == nil {
			return !onByDefault
		}
		return strings.EqualFold(s[key][0].Args[0], "no")
	}
	return slices.ContainsFunc(s.Args("authenticationmethods"), func(methods string) bool {
		return !slices.ContainsFunc(strings.Split(methods, ","), isOff)
	})
}

// reviewHostNames refuses the restrictions that would need the reverse lookup of UseDNS.
func (list *Problems) reviewHostNames(c Config) {
	const text = "cannot match host names, because UseDNS is not supported; use addresses"
	hasName := func(patterns string) bool {
		return slices.ContainsFunc(strings.Split(patterns, ","), func(pattern string) bool {
			return !strings.Contains(pattern, ":") && strings.Trim(pattern, "0123456789./*?!") != ""
		})
	}
	deniesHost := func(arg string) bool {
		_, hosts, _ := strings.Cut(arg, "@")
		return hasName(hosts)
	}
	for _, d := range c {
		if slices.ContainsFunc(d.Match, func(m Criterion) bool { return m.Kind == "host" && hasName(m.Patterns) }) {
			list.add(Fatal, d, text)
		} else if strings.HasSuffix(d.Key, "users") && slices.ContainsFunc(d.Args, deniesHost) {
			list.add(Invalid, d, text)
		}
	}
}

// AsksForDNS reports whether the file has UseDNS yes, which is not carried out.
func (s Settings) AsksForDNS() bool {
	return len(s["usedns"]) > 0 && strings.EqualFold(s["usedns"][0].Args[0], "yes")
}
