package health

import (
	"errors"
	"io/fs"
	"net/netip"
	"path"
	"regexp"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// checkDefaultRoute lets a node on an isolated network pass: that has only private addresses, and no gateway.
func checkDefaultRoute(root fs.FS, addresses []string, routes []netlink.Route) error {
	hasDefault := map[int]bool{} // by family
	for _, r := range routes {
		if r.Type == unix.RTN_UNICAST && r.Dst != nil && r.Dst.IP.IsUnspecified() {
			hasDefault[r.Family] = true
		}
	}
	const advice = "; check the gateway in /etc/systemd/network, and see 'ip route'"
	switch {
	case hasDefault[netlink.FAMILY_V4]:
	case hasIPv4Gateway(root):
		return errors.New("this node has no default route for IPv4, although its settings or its DHCP server name a gateway" + advice)
	case len(hasDefault) == 0 && slices.ContainsFunc(addresses, isPublic):
		return errors.New("this node has a public address, but no default route" + advice)
	}
	return nil
}

// hasIPv4Gateway reads the settings that networkd has applied to a link, and the link's lease.
func hasIPv4Gateway(root fs.FS) bool {
	applied := regexp.MustCompile(`(?m)^NETWORK_FILE=/(.+)$`)
	static := regexp.MustCompile(`(?m)^\[Network\][^[]*^Gateway=\d+\.|^Destination=0\.0\.0\.0/0$`)
	leased := regexp.MustCompile(`(?m)^ROUTER=\d`)
	declined := regexp.MustCompile(`(?m)^\[DHCP(v4)?\][^[]*^Use(Routes|Gateway)=(no|false|off|0)$`)
	replaced := regexp.MustCompile(`(?m)^CLASSLESS_ROUTES=.`)
	links, _ := fs.Glob(root, "run/systemd/netif/links/*") // the pattern is valid
	for _, link := range links {
		state, _ := fs.ReadFile(root, link) // a link may have gone
		file := applied.FindSubmatch(state)
		if file == nil {
			continue
		}
		settings, _ := fs.ReadFile(root, string(file[1]))                          // one with a secret is only for root's check
		lease, _ := fs.ReadFile(root, "run/systemd/netif/leases/"+path.Base(link)) // a static link has none
		isIgnored := declined.Match(settings) || replaced.Match(lease)             // the latter by RFC 3442
		if static.Match(settings) || (leased.Match(lease) && !isIgnored) {
			return true
		}
	}
	return false
}

func isPublic(text string) bool {
	address, err := netip.ParseAddr(text)
	shared, siteLocal := netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("fec0::/10")
	return err == nil && !address.IsPrivate() && !shared.Contains(address) && !siteLocal.Contains(address)
}
