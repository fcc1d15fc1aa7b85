package network

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/internal/box/recorddb"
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
}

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

// defaultBridge returns the network "bridge" as it is configured. current is its gateway and
// subnet so far, if it has any; they are kept unless a setting rules them out.
func (c *Config) defaultBridge(current netip.Prefix) api.CreateRequest {
	b := c.Bridge
	ask := api.CreateRequest{Name: "bridge", Driver: "bridge", EnableIPv6: &b.IPv6, IPAM: &api.IPAM{}, Options: map[string]string{optionName: "box0"}}
	maps.Copy(ask.Options, b.Options)
	if pools := c.pools(false); len(pools) > 0 && !slices.ContainsFunc(pools, func(p Pool) bool { return within(current, p.Base) }) {
		current = netip.Prefix{}
	}
	if b.Range.IsValid() && !within(b.Range, current) {
		current = netip.PrefixFrom(b.Range.Masked().Addr().Next(), b.Range.Bits())
	}
	if address := cmp.Or(b.Address, current); address.IsValid() {
		ask.IPAM.Config = append(ask.IPAM.Config, api.IPAMConfig{Subnet: address.Masked(), Gateway: address.Addr(), IPRange: b.Range.Masked()})
	}
	if b.Subnet6.IsValid() {
		ask.IPAM.Config = append(ask.IPAM.Config, api.IPAMConfig{Subnet: b.Subnet6})
	}
	return ask
}

// configureBridge brings the stored default network in line with the settings, unless
// containers are running on it. The caller holds mu.
func (n *Networks) configureBridge() error {
	old, err := n.find("bridge")
	if err != nil {
		return err
	}
	var current netip.Prefix
	for _, c := range old.IPAM.Config {
		if c.Subnet.Addr().Is4() {
			current = netip.PrefixFrom(c.Gateway, c.Subnet.Bits())
		}
	}
	ask := n.config.defaultBridge(current)
	next := *old
	next.Options, next.EnableIPv6, next.IPAM.Config = ask.Options, *ask.EnableIPv6, nil
	delete(n.all, old.ID) // its own subnets are free for it
	err = n.addresses(&next, ask.IPAM)
	n.all[old.ID] = old
	if err != nil {
		return fmt.Errorf("cannot configure the default bridge: %w", err)
	}
	same := func(a, b api.IPAMConfig) bool {
		return a.Subnet == b.Subnet && a.Gateway == b.Gateway && a.IPRange == b.IPRange
	}
	if maps.Equal(next.Options, old.Options) && slices.EqualFunc(next.IPAM.Config, old.IPAM.Config, same) {
		return nil
	}
	for _, m := range n.members {
		if m.plugs[old.ID] != nil {
			n.warnings = append(n.warnings, "the new settings of the default bridge (bip, fixed-cidr, default-address-pools, icc, ip, ip-masq, ipv6, mtu) "+
				"are not applied while containers run on it: stop them and restart boxd")
			return nil
		}
	}
	if link, err := netlink.LinkByName(Device(old)); err == nil {
		if err := netlink.LinkDel(link); err != nil {
			return fmt.Errorf("cannot replace the default bridge: %w", err)
		}
	}
	if err := n.db.Update(func(tx *bbolt.Tx) error { return recorddb.Put(tx.Bucket(bucket), next.ID, next) }); err != nil {
		return fmt.Errorf("cannot store the default network: %w", err)
	}
	n.all[next.ID] = &next
	return n.raise(&next)
}
