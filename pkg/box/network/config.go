package network

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
)

// A Config holds the daemon's network settings. The zero value is dockerd's default.
type Config struct {
	Bridge Bridge
	Pools  []Pool // where automatic subnets come from
	// Options are the defaults of new networks, by driver.
	Options map[string]map[string]string

	NoFirewall   bool // write no nftables rules; ports cannot be published
	NoForwarding bool // leave the forwarding sysctls alone
	Routing      bool // do not drop packets between the host's other interfaces
	NoProxy      bool // publish on IPv6 only by NAT, for containers with an IPv6 address

	DirectRouting bool // published ports are also open at the containers' own addresses
	AcceptMark    Mark // packets with it reach any port of a container

	// Helper serves DNS and port proxies. If it is nil, this process does until Close.
	Helper *Helper
}

// Bridge configures the default network.
type Bridge struct {
	Address netip.Prefix      // gateway and subnet; zero keeps the current ones
	Range   netip.Prefix      // the part of the subnet that containers get
	IPv6    bool              // add an IPv6 subnet
	Subnet6 netip.Prefix      // that subnet; zero for a unique local one
	Options map[string]string // as for any bridge network

	Address6 netip.Prefix // as Address
	// Name is the interface: docker0 or box0, which boxd manages, a bridge of the host's, or "none".
	// "" keeps the current one.
	Name string
}

// A Mark matches the packets whose firewall mark has Value in the bits of Mask. The zero value matches none.
type Mark struct{ Value, Mask uint32 }

// A Pool is divided into subnets with a prefix of Size bits.
type Pool struct {
	Base netip.Prefix `json:"base"`
	Size int          `json:"size"`
}

// Check refuses settings that cannot work.
func (c *Config) Check() error {
	for _, p := range c.Pools {
		if longest := p.Base.Addr().BitLen() - 2; !p.Base.IsValid() || p.Size < p.Base.Bits() || p.Size > longest {
			return fmt.Errorf("default-address-pools: cannot divide %s into subnets of size %d", p.Base, p.Size)
		}
	}
	switch b := c.Bridge; {
	case b.Address.IsValid() && !b.Address.Addr().Is4():
		return fmt.Errorf("bip: %s is not an IPv4 address with a prefix length, such as 172.17.0.1/16", b.Address)
	case b.Range.IsValid() && (!b.Range.Addr().Is4() || b.Address.IsValid() && !within(b.Range, b.Address)):
		return fmt.Errorf("fixed-cidr: %s is not an IPv4 subnet within bip", b.Range)
	case b.Subnet6.IsValid() && (!b.IPv6 || !b.Subnet6.Addr().Is6()):
		return errors.New("fixed-cidr-v6 needs an IPv6 subnet, and ipv6 enabled")
	case b.Address6.IsValid() && (!b.IPv6 || !b.Address6.Addr().Is6()):
		return errors.New("bip6 needs an IPv6 address with a prefix length, and ipv6 enabled")
	case b.Address6.IsValid() && b.Subnet6.IsValid() && !within(b.Subnet6, b.Address6):
		return fmt.Errorf("fixed-cidr-v6: %s is not within bip6", b.Subnet6)
	case b.Name != "" && !isInterface(b.Name):
		return fmt.Errorf("bridge: %q is not an interface name", b.Name)
	case !isOwnBridge(b.Name) && (b.Address.IsValid() || b.Address6.IsValid()):
		return fmt.Errorf("bip and bip6 cannot be used with the bridge %s", b.Name)
	}
	for driver, options := range c.Options {
		if err := checkOptions(driver, options); err != nil {
			return fmt.Errorf("default-network-opts: %w", err)
		}
	}
	return errors.Join(checkOptions("bridge", c.Bridge.Options), checkMTU(c.Bridge.IPv6, c.Bridge.Options))
}

func within(part, whole netip.Prefix) bool {
	return whole.Contains(part.Addr()) && part.Bits() >= whole.Bits()
}

// pools returns the configured pools of one family.
func (c *Config) pools(v6 bool) []Pool {
	return slices.DeleteFunc(slices.Clone(c.Pools), func(p Pool) bool { return p.Base.Addr().Is6() != v6 })
}
