package firewall

import (
	"net/netip"
	"strings"

	"github.com/google/nftables/expr"

	"github.com/corebox-os/corebox/pkg/base/nft"
)

// onInterface takes a name, or a prefix with *.
func onInterface(pattern string) nft.Match {
	if prefix, isPattern := strings.CutSuffix(pattern, "*"); isPattern {
		return nft.Meta(expr.MetaKeyIIFNAME).Is([]byte(prefix)...)
	}
	return nft.ArrivesThrough(pattern)
}

// A family is IPv4 or IPv6. A match on an address must follow its is.
type family string

const (
	ipv4 family = "ipv4"
	ipv6 family = "ipv6"
)

func (f family) has(address netip.Addr) bool { return address.Is4() == (f == ipv4) }

func (f family) is() nft.Match { return nft.Family(f == ipv6) }

func (f family) fromSet(set string) nft.Match { return nft.Source(f == ipv6).In(set) }
