package sshconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Dump returns the settings in force as `sshd -T` prints them, sorted by keyword. The host keys
// are left to the caller.
func (s Settings) Dump() []string {
	var lines []string
	for _, key := range slices.Sorted(maps.Keys(keywords())) {
		for _, value := range s.dump(key) {
			lines = append(lines, key+" "+value)
		}
	}
	return lines
}

func (s Settings) dump(key string) (values []string) {
	k := keywords()[key]
	_, isAlgorithms := catalogOf(key)
	switch {
	case k.is(noEffect|deprecated) || key == "hostkey":
		return nil
	case isAlgorithms:
		return []string{strings.Join(s.Algorithms(key), ",")}
	case key == "listenaddress":
		return lists.FlatMap(s.Endpoints(), Endpoint.addresses)
	case key == "subsystem":
		values = lists.Map(s[key], func(d Directive) string { return strings.Join(d.Args, " ") })
		if !slices.ContainsFunc(s[key], func(d Directive) bool { return d.Args[0] == "sftp" }) {
			values = append(values, "sftp /usr/bin/sftp-server")
		}
		return values
	case k.is(repeats) || key == "setenv":
		return s.Args(key)
	}
	return []string{s.normalized(key)}
}

// normalized spells a value as OpenSSH prints it.
func (s Settings) normalized(key string) string {
	value := strings.Join(s.Args(key), " ")
	switch key {
	case "logingracetime", "clientaliveinterval":
		return fmt.Sprint(int(s.Time(key) / time.Second))
	case "unusedconnectiontimeout":
		if s.Time(key) == 0 {
			return "none"
		}
		return fmt.Sprint(int(s.Time(key) / time.Second))
	case "maxstartups":
		if !strings.Contains(value, ":") {
			return value + ":30:" + value
		}
	case "rekeylimit":
		return fmt.Sprint(s.Transport().RekeyThreshold, " 0")
	case "streamlocalbindmask":
		return fmt.Sprintf("0%o", s.SocketMask())
	case "banner", "trustedusercakeys", "revokedkeys":
		if s.Has(key) {
			return "/" + Below(value)
		}
	case "persourcenetblocksize":
		v4, v6 := s.SourceBits()
		return fmt.Sprintf("%d:%d", v4, v6)
	case "permitopen", "channeltimeout":
		return value
	case "permitlisten":
		targets := slices.Clone(s.Args(key))
		for i, target := range targets {
			if checkPort(target) == nil {
				targets[i] = "*:" + target
			}
		}
		return strings.Join(targets, " ")
	case "loglevel":
		return strings.ToUpper(value)
	case "ipqos":
		return strings.ToLower(s.Value(key) + " " + s.Args(key)[len(s.Args(key))-1])
	case "permitrootlogin":
		return strings.Replace(strings.ToLower(value), "prohibit-password", "without-password", 1)
	case "allowtcpforwarding", "allowstreamlocalforwarding":
		return strings.Replace(strings.ToLower(value), "all", "yes", 1)
	}
	isFreeText := keywords()[key].check([]string{"/free/text"}) == nil
	if !isFreeText && !keywords()[key].is(fixed) {
		return strings.ToLower(value)
	}
	return value
}

// addresses spells out the wildcard address of an endpoint.
func (e Endpoint) addresses() (list []string) {
	if !strings.HasPrefix(e.Address, ":") {
		return []string{e.Address}
	}
	if e.Network != "tcp6" {
		list = append(list, "0.0.0.0"+e.Address)
	}
	if e.Network != "tcp4" {
		list = append(list, "[::]"+e.Address)
	}
	return list
}
