//go:build !client

package nodectl

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/boot"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// networkDir holds networkd's files. For a card, networkd takes the first one that matches.
const networkDir = "/etc/systemd/network"

func (c configVerbs) rescueNetworkCommand() *ucli.Command {
	return &ucli.Command{
		Name: "network", ArgsUsage: "ADDRESS/LENGTH [GATEWAY]", Usage: "In a rescue boot, give the node a static address, now and for its normal boots",
		Description: "sudo nodectl rescue network 203.0.113.9/24 203.0.113.1\nsudo nodectl rescue network --card ens4 10.0.0.9/16",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "card", Usage: "configure the network card `NAME` (default: the only one)"},
			&ucli.StringSliceFlag{Name: "dns", Usage: "use the DNS server at `ADDRESS` (default: those of the node's network files)"},
		},
		Action: c.onNode(2, c.setRescueNetwork),
	}
}

func (c configVerbs) setRescueNetwork(ctx *ucli.Context, n *provision.Node) error {
	links, err := netlink.LinkList()
	if err != nil {
		return fmt.Errorf("cannot list the network cards: %w", err)
	}
	card, err := chooseCard(links, ctx.String("card"))
	if err != nil {
		return cli.Usagef("%w", err)
	}
	settings, err := parseStatic(ctx.Args().Get(0), ctx.Args().Get(1), ctx.StringSlice("dns"))
	if err != nil {
		return cli.Usagef("%w", err)
	}
	if err := boot.MountNode(); err != nil {
		return err
	}
	if len(settings.dns) == 0 {
		settings.dns = dnsServersIn(boot.NodeDir + networkDir)
	}
	if len(settings.dns) == 0 {
		c.Warn(errors.New("the node's network files name no DNS server; add one with --dns"))
	}
	file := networkDir + "/0-rescue-" + card + ".network" // it sorts before 00-
	for _, root := range []string{boot.NodeDir, ""} {
		if err := os.MkdirAll(root+networkDir, 0o755); err != nil {
			return err
		}
		if err := atomicfile.Write(root+file, []byte(settings.file(matchFor(card, links))), 0o644); err != nil {
			return err
		}
	}
	if err := n.Run("systemctl", "reload-or-restart", "systemd-networkd.service"); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.Out, "%s now has %s, and the node keeps that in %s; try SSH, and run 'sudo reboot'\n", card, settings.address, file)
	return err
}

// chooseCard returns the name of the given card, or of the only one.
func chooseCard(links []netlink.Link, given string) (string, error) {
	var names, described []string
	for _, link := range links {
		if a := link.Attrs(); link.Type() == "device" && a.EncapType == "ether" {
			names = append(names, a.Name)
			described = append(described, fmt.Sprintf("%s (%s)", a.Name, a.HardwareAddr))
		}
	}
	switch {
	case len(names) == 0:
		return "", errors.New("the node has no network card that it can drive")
	case given == "" && len(names) == 1:
		return names[0], nil
	case slices.Contains(names, given):
		return given, nil
	}
	return "", fmt.Errorf("name the card with --card; the node has %s", strings.Join(described, ", "))
}

// matchFor prefers a card's permanent address to its name, because the node's .link files may rename it in a
// normal boot. At Azure, two cards have the same address.
func matchFor(card string, links []netlink.Link) string {
	chosen := slices.IndexFunc(links, func(link netlink.Link) bool { return link.Attrs().Name == card })
	address := links[chosen].Attrs().PermHWAddr.String()
	isShared := slices.ContainsFunc(links, func(link netlink.Link) bool {
		return link.Attrs().Name != card && link.Attrs().PermHWAddr.String() == address
	})
	if address == "" || isShared {
		return "Name=" + card
	}
	return "PermanentMACAddress=" + address
}

// staticSettings are what an operator types for a card. The gateway is optional.
type staticSettings struct {
	address netip.Prefix
	gateway netip.Addr
	dns     []string
}

func parseStatic(address, gateway string, dns []string) (s staticSettings, err error) {
	s.address, err = netip.ParsePrefix(address)
	if err != nil || !s.address.Addr().IsGlobalUnicast() {
		return s, fmt.Errorf("invalid address %.60q: write it with the length of its prefix, like 203.0.113.9/24", address)
	}
	if gateway != "" {
		s.gateway, err = netip.ParseAddr(gateway)
		isSameFamily := s.gateway.Is4() == s.address.Addr().Is4()
		if err != nil || !isSameFamily || s.gateway.Zone() != "" {
			return s, fmt.Errorf("invalid gateway %.60q: it must be an IP address of the same family as %s", gateway, s.address)
		}
	}
	for _, server := range dns {
		if parsed, err := netip.ParseAddr(server); err != nil || parsed.Zone() != "" {
			return s, fmt.Errorf("invalid DNS server %.60q: it must be an IP address", server)
		}
	}
	s.dns = dns
	return s, nil
}

func (s staticSettings) file(match string) string {
	text := fmt.Sprintf("# Written by 'nodectl rescue network'. It hides the other files for this card.\n[Match]\n%s\n\n[Network]\nAddress=%s\n", match, s.address)
	for _, server := range s.dns {
		text += "DNS=" + server + "\n"
	}
	if s.gateway.IsValid() { // many hosters have it outside the subnet
		text += fmt.Sprintf("\n[Route]\nDestination=%s\nGateway=%s\nGatewayOnLink=yes\n", netip.PrefixFrom(s.gateway, 0).Masked(), s.gateway)
	}
	return text
}

// networkValues returns the values of a key in all .network files of a directory.
func networkValues(dir, key string) (values []string) {
	assignment := regexp.MustCompile(`(?m)^` + key + `=(.*)$`)
	files, _ := filepath.Glob(dir + "/*.network") // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file) // networkd cannot use it either
		for _, match := range assignment.FindAllStringSubmatch(string(text), -1) {
			values = append(values, strings.Fields(match[1])...)
		}
	}
	return values
}

func dnsServersIn(dir string) []string {
	return lists.AppendNew([]string(nil), networkValues(dir, "DNS")...)
}

func namesIPv4Gateway(dir string) bool {
	return slices.ContainsFunc(networkValues(dir, "Gateway"), func(value string) bool {
		gateway, err := netip.ParseAddr(value)
		return err == nil && gateway.Is4()
	})
}

// awaitIPv4Gateway reports whether the node gets a default route for IPv4 within 20 seconds.
func awaitIPv4Gateway(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for {
		routes, _ := netlink.RouteList(nil, netlink.FAMILY_V4) // it is asked again
		if slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.Dst == nil || r.Dst.IP.IsUnspecified() }) {
			return true
		}
		if !clock.Sleep(ctx, time.Second) {
			return false
		}
	}
}
