// Package resolv makes resolv.conf of what systemd-networkd learnt. The node has no
// resolver of its own running for that: libraries ask the network's name servers.
package resolv

import (
	"fmt"
	"strings"
)

// State is where systemd-networkd keeps what it knows of all links together.
const State = "/run/systemd/netif/state"

// Conf is what /etc/resolv.conf is a link to.
const Conf = "/run/corebox/resolv.conf"

// Render turns the content of State, lines such as `DNS=10.0.2.3 10.0.2.4`, into a
// resolv.conf(5), whose readers take no more than three servers.
func Render(state string) string {
	var conf strings.Builder
	conf.WriteString("# From systemd-networkd; see networkctl status. Rewritten when it changes.\n")
	for line := range strings.Lines(state) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		words := strings.Fields(strings.Trim(value, `"`))
		switch key {
		case "DNS":
			for _, server := range words[:min(len(words), 3)] {
				// networkd may add the server's name for TLS: 1.1.1.1#one.one
				address, _, _ := strings.Cut(server, "#")
				fmt.Fprintf(&conf, "nameserver %s\n", address)
			}
		case "DOMAINS":
			// Some DHCP servers, as on EC2, put several domains into option 15. networkd escapes the spaces.
			words = strings.Fields(strings.NewReplacer(`\\032`, " ", `\032`, " ").Replace(strings.Join(words, " ")))
			if len(words) > 0 {
				fmt.Fprintf(&conf, "search %s\n", strings.Join(words, " "))
			}
		}
	}
	return conf.String()
}
