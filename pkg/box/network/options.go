package network

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Docker's names for driver options of networks and of endpoints.
const (
	optionMasquerade    = "com.docker.network.bridge.enable_ip_masquerade"
	optionMode4         = "com.docker.network.bridge.gateway_mode_ipv4"
	optionMode6         = "com.docker.network.bridge.gateway_mode_ipv6"
	optionPrefix        = "com.docker.network.container_iface_prefix"
	optionSource4       = "com.docker.network.host_ipv4"
	optionSource6       = "com.docker.network.host_ipv6"
	optionParent        = "parent"
	optionMacvlan       = "macvlan_mode"
	optionIPVlan        = "ipvlan_mode"
	optionIPVlanFlag    = "ipvlan_flag"
	optionInhibit       = "com.docker.network.bridge.inhibit_ipv4"
	optionTrusted       = "com.docker.network.bridge.trusted_host_interfaces"
	optionDefault       = "com.docker.network.bridge.default_bridge"
	optionAnnouncements = "com.docker.network.advertise_addr_nmsgs"
	optionInterval      = "com.docker.network.advertise_addr_ms"

	endpointName    = "com.docker.network.endpoint.ifname"
	endpointSysctls = "com.docker.network.endpoint.sysctls"
)

// An option is a driver option that takes effect. All others are refused.
type option struct {
	name  string
	want  string // describes the valid values
	valid func(string) bool
}

func driverOptions(driver string) []option {
	isBool := func(s string) bool { _, err := strconv.ParseBool(s); return err == nil }
	isFalse := func(s string) bool { value, err := strconv.ParseBool(s); return err == nil && !value }
	isGiven := func(s string) bool { return s != "" }
	oneOf := func(values ...string) func(string) bool {
		return func(s string) bool { return slices.Contains(values, s) }
	}
	areInterfaces := func(s string) bool {
		return s == "" || !slices.ContainsFunc(strings.Split(s, ":"), func(name string) bool { return !isInterface(name) })
	}
	const modes = "nat, nat-unprotected, routed or isolated"
	parent := option{optionParent, "an interface name", func(s string) bool { return s == "" || isInterface(s) }}
	is := func(kind func(netip.Addr) bool) func(string) bool {
		return func(s string) bool { a, err := netip.ParseAddr(s); return err == nil && kind(a) }
	}
	common := []option{
		{optionMTU, "0, or 68 to 65535", func(s string) bool { n, err := strconv.ParseUint(s, 10, 16); return err == nil && (n == 0 || n >= 68) }},
		{optionIPv4, "true or false", isBool},
		{optionIPv6, "true or false", isBool},
		{optionPrefix, "the start of an interface name", func(s string) bool { return isInterface(s + "00") }},
		{optionAnnouncements, "a number", isGiven}, // parseSchedule has the limits of both
		{optionInterval, "a number", isGiven},
	}
	switch driver {
	case "bridge":
		return append(common,
			option{optionName, "an interface name", isInterface}, option{optionICC, "true or false", isBool}, option{optionMasquerade, "true or false", isBool},
			option{optionHost, "an IP address", is(netip.Addr.IsValid)},
			option{optionSource4, "an IPv4 address", is(netip.Addr.Is4)}, option{optionSource6, "an IPv6 address", is(netip.Addr.Is6)},
			option{optionMode4, modes, isMode}, option{optionMode6, modes, isMode},
			option{optionInhibit, "true or false", isBool}, option{optionTrusted, "interface names with colons between them", areInterfaces},
			option{optionDefault, "false: only the network bridge is the default", isFalse})
	case "ipvlan":
		return append(common, parent, option{optionIPVlan, "l2, l3 or l3s", oneOf("", "l2", "l3", "l3s")},
			option{optionIPVlanFlag, "bridge, private or vepa", oneOf("", "bridge", "private", "vepa")})
	case "macvlan":
		return append(common, parent,
			option{optionMacvlan, "bridge, private, vepa or passthru", func(s string) bool { return macvlanMode(s) != netlink.MACVLAN_MODE_DEFAULT }})
	}
	return nil
}

func endpointOptions() []option {
	return []option{
		{endpointName, "an interface name", isInterface},
		{endpointSysctls, "a list like net.ipv4.conf.IFNAME.log_martians=1", func(s string) bool { _, err := interfaceSysctls(s, "eth0"); return err == nil }},
	}
}

func isInterface(name string) bool {
	return name != "" && name != "." && name != ".." && len(name) < unix.IFNAMSIZ && !strings.ContainsAny(name, "/:% \t\n")
}

func macvlanMode(name string) netlink.MacvlanMode {
	return map[string]netlink.MacvlanMode{
		"": netlink.MACVLAN_MODE_BRIDGE, "bridge": netlink.MACVLAN_MODE_BRIDGE, "private": netlink.MACVLAN_MODE_PRIVATE,
		"vepa": netlink.MACVLAN_MODE_VEPA, "passthru": netlink.MACVLAN_MODE_PASSTHRU,
	}[name]
}

// off reports whether a boolean option that defaults to true is false.
func off(one *api.Network, name string) bool {
	on, err := strconv.ParseBool(one.Options[name])
	return err == nil && !on
}

func checkOptions(driver string, given map[string]string) error {
	if err := checkAgainst(driverOptions(driver), driver+" network", given); err != nil {
		return err
	}
	_, err := parseSchedule(given)
	return err
}

// checkMTU refuses an MTU with which the kernel disables IPv6 (RFC 8200, section 5).
func checkMTU(ipv6 bool, options map[string]string) error {
	if n, _ := strconv.Atoi(options[optionMTU]); ipv6 && n > 0 && n < 1280 {
		return wrong("invalid MTU %d: IPv6 needs at least 1280", n)
	}
	return nil
}

func checkAgainst(known []option, what string, given map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		at := slices.IndexFunc(known, func(o option) bool { return o.name == name })
		if at < 0 {
			return wrong("the %s option %s is not supported", what, name)
		}
		if !known[at].valid(given[name]) {
			return wrong("invalid value %q for the %s option %s: it must be %s", given[name], what, name, known[at].want)
		}
	}
	return nil
}

// checkRequest refuses the parts of a request that would have no effect.
func checkRequest(ask *api.CreateRequest) error {
	if ask.Driver != "bridge" && !hasParent(ask.Driver) {
		return nil // refused as a whole
	}
	if err := cmp.Or(checkOptions(ask.Driver, ask.Options), checkMTU(ask.EnableIPv6 != nil && *ask.EnableIPv6, ask.Options)); err != nil {
		return err
	}
	for _, name := range []string{optionMode4, optionMode6} {
		if gatewayMode(ask.Options[name]) == modeIsolated && !ask.Internal {
			return wrong("the option %s can be isolated only on an internal network", name)
		}
	}
	ipam := ask.IPAM
	if ipam == nil {
		return nil
	}
	if ipam.Driver != "" && ipam.Driver != "default" {
		return wrong("the IPAM driver %s is not supported", ipam.Driver)
	}
	if err := checkAgainst(nil, "IPAM", ipam.Options); err != nil {
		return err
	}
	for _, c := range ipam.Config {
		if c.Gateway.IsValid() && !c.Subnet.Contains(c.Gateway) {
			return wrong("invalid gateway %s: it is not within a given subnet", c.Gateway)
		}
		if err := checkRoutable(c, ask.Internal); err != nil {
			return err
		}
		if c.IPRange.IsValid() && !within(c.IPRange, c.Subnet) {
			return wrong("invalid ip-range %s: it is not within a given subnet", c.IPRange)
		}
		for name, a := range c.AuxAddress {
			if !c.Subnet.Contains(a) {
				return wrong("invalid auxiliary address %s=%s: it is not within a given subnet", name, a)
			}
		}
		if c.Subnet.Addr().Is4() && ask.EnableIPv4 != nil && !*ask.EnableIPv4 {
			return wrong("invalid subnet %s: IPv4 is disabled", c.Subnet)
		}
	}
	return nil
}

// checkRoutable refuses a subnet or gateway with which no container could start or be reached.
func checkRoutable(c api.IPAMConfig, internal bool) error {
	first := c.Subnet.Masked().Addr()
	if first.IsLoopback() || first.IsMulticast() {
		return wrong("invalid subnet %s: containers cannot have loopback or multicast addresses", c.Subnet)
	}
	hasBroadcast := c.Gateway.Is4() && c.Subnet.Bits() < 31 // RFC 3021
	isBroadcast := hasBroadcast && !c.Subnet.Contains(c.Gateway.Next())
	if isBroadcast && !internal { // an internal network has no default route
		return wrong("invalid gateway %s: it is the broadcast address of %s", c.Gateway, c.Subnet)
	}
	return nil
}

// CheckEndpoint refuses settings of a container on a network that would have no effect.
// The network need not exist yet, and ask may be nil.
func (n *Networks) CheckEndpoint(network string, ask *api.EndpointSettings) error {
	if ask == nil {
		return nil
	}
	if one, err := n.Find(network); err == nil && ask.IPAMConfig != nil {
		for _, a := range []netip.Addr{ask.IPAMConfig.IPv4Address, ask.IPAMConfig.IPv6Address} {
			if a.IsValid() && !slices.ContainsFunc(one.IPAM.Config, func(c api.IPAMConfig) bool { return c.Subnet.Contains(a) }) {
				return wrong("no configured subnet contains IP address %s", a)
			}
		}
	}
	return checkAgainst(endpointOptions(), "endpoint", ask.DriverOpts)
}

// interfaceSysctls parses a list of net.FAMILY.GROUP.IFNAME.NAME=VALUE into values by path.
func interfaceSysctls(list, device string) (map[string]string, error) {
	values := map[string]string{}
	for setting := range strings.SplitSeq(list, ",") {
		name, value, ok := strings.Cut(setting, "=")
		parts := strings.Split(name, ".")
		if !ok || len(parts) != 5 || parts[0] != "net" || !strings.EqualFold(parts[3], "IFNAME") || strings.Contains(name, "/") {
			return nil, fmt.Errorf("invalid interface sysctl %q", setting)
		}
		parts[3] = device
		values["/proc/sys/"+strings.Join(parts, "/")] = value
	}
	return values, nil
}

func setSysctls(namespace netlink.NsFd, list, device string) error {
	if list == "" {
		return nil
	}
	values, err := interfaceSysctls(list, device)
	if err != nil {
		return err
	}
	return inNamespace(int(namespace), func() error {
		var errs []error
		for path, value := range values {
			errs = append(errs, os.WriteFile(path, []byte(value), 0))
		}
		return errors.Join(errs...)
	})
}
