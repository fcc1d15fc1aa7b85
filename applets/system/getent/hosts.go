package getent

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// lookupHost returns the lines for a name or an address, from /etc/hosts or else from DNS.
// As in glibc, any failure is "not found", and hosts prefers IPv6.
func lookupHost(database, key string, file []entry) string {
	file = slices.DeleteFunc(slices.Clone(file), func(e entry) bool {
		return !slices.ContainsFunc(e.keys, func(k string) bool { return strings.EqualFold(k, key) })
	})
	isAddress := net.ParseIP(key) != nil
	switch {
	case database != "hosts" && isAddress:
		file = []entry{hostEntry(key, key)}
	case len(file) == 0:
		file = resolve(key, isAddress)
	case isAddress:
		file = file[:1]
	}
	is6 := func(e entry) bool { return strings.Contains(e.keys[0], ":") }
	has6 := slices.ContainsFunc(file, is6)
	var out strings.Builder
	for _, e := range file {
		switch address := e.keys[0]; {
		case database == "ahostsv4" && is6(e):
		case (database == "hosts" || database == "ahostsv6") && has6 && !is6(e):
		case database == "hosts":
			out.WriteString(e.line)
		default:
			if database == "ahostsv6" && !has6 {
				address = "::ffff:" + address
			}
			for _, socket := range []string{"STREAM", "DGRAM", "RAW"} {
				name := ""
				if out.Len() == 0 {
					name = e.keys[1]
				}
				fmt.Fprintf(&out, "%-15s %-6s %s\n", address, socket, name)
			}
		}
	}
	return out.String()
}

func hostEntry(address, name string) entry {
	name = strings.TrimSuffix(name, ".")
	return entry{fmt.Sprintf("%-15s %s\n", address, name), []string{address, name}}
}

func resolve(key string, isAddress bool) (entries []entry) {
	if isAddress {
		if names, _ := net.LookupAddr(key); len(names) > 0 {
			return []entry{hostEntry(key, names[0])}
		}
		return nil
	}
	addresses, _ := net.LookupHost(key)
	return lists.Map(addresses, func(address string) entry { return hostEntry(address, key) })
}
