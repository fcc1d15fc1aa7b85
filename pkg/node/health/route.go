package health

import (
	"errors"
	"io/fs"
	"net/netip"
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

// hasIPv4Gateway reads networkd's leases, and the settings that it has applied to a link.
func hasIPv4Gateway(root fs.FS) bool {
	const leased, short, long = `^ROUTER=\d`, `^\[Network\][^[]*^Gateway=\d+\.`, `^Destination=0\.0\.0\.0/0$`
	gateway := regexp.MustCompile("(?m)" + leased + "|" + short + "|" + long)
	applied := regexp.MustCompile(`(?m)^NETWORK_FILE=/(.+)$`)
	states, _ := fs.Glob(root, "run/systemd/netif/l*/*") // the directories links and leases
	for _, name := range states {
		text, _ := fs.ReadFile(root, name) // a link may have gone
		if file := applied.FindSubmatch(text); file != nil {
			text, _ = fs.ReadFile(root, string(file[1])) // one with a secret is only for root's check
		}
		if gateway.Match(text) {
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
