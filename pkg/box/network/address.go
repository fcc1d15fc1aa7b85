package network

import (
	"errors"
	"iter"
	"math/big"
	"net/netip"
	"slices"
)

// errFull says that a subnet has no free address.
var errFull = errors.New("no available IPv4 addresses on this network's address pools")

// defaultPools are where subnets come from if a person gives none. They cover the same addresses as Docker's, and the
// first eleven subnets are the same. The rest are smaller, because Docker's 31 are too few for a node's applications.
func defaultPools() []Pool {
	return []Pool{
		{netip.MustParsePrefix("172.17.0.0/16"), 16}, {netip.MustParsePrefix("172.18.0.0/16"), 16}, {netip.MustParsePrefix("172.19.0.0/16"), 16},
		{netip.MustParsePrefix("172.20.0.0/14"), 16}, {netip.MustParsePrefix("172.24.0.0/14"), 16}, {netip.MustParsePrefix("172.28.0.0/14"), 22},
		{netip.MustParsePrefix("192.168.0.0/16"), 24},
	}
}

// freeSubnets yields the subnets of the pools that overlap neither each other nor anything in use.
func freeSubnets(pools []Pool, used []netip.Prefix) iter.Seq[netip.Prefix] {
	return func(yield func(netip.Prefix) bool) {
		used := slices.Clone(used)
		for _, pool := range pools {
			for subnet := netip.PrefixFrom(pool.Base.Masked().Addr(), pool.Size); pool.Base.Contains(subnet.Addr()); {
				bits := pool.Size
				if at := slices.IndexFunc(used, subnet.Overlaps); at >= 0 {
					bits = min(bits, used[at].Bits())
				} else if yield(subnet) {
					used = append(used, subnet) // pools may overlap
				} else {
					return
				}
				next := after(netip.PrefixFrom(subnet.Addr(), bits).Masked()).Addr()
				if next.Compare(subnet.Addr()) <= 0 { // past the last address
					break
				}
				subnet = netip.PrefixFrom(next, pool.Size)
			}
		}
	}
}

// freeSubnet returns the first subnet of the pools that overlaps nothing in use.
func freeSubnet(pools []Pool, used []netip.Prefix) (netip.Prefix, error) {
	for subnet := range freeSubnets(pools, used) {
		return subnet, nil
	}
	return netip.Prefix{}, errors.New("all predefined address pools have been fully subnetted")
}

func overlapsAny(subnet netip.Prefix, used []netip.Prefix) bool {
	return slices.ContainsFunc(used, subnet.Overlaps)
}

// after returns the subnet of the same size behind a subnet.
func after(subnet netip.Prefix) netip.Prefix {
	return netip.PrefixFrom(plus(subnet.Addr(), 1, subnet.Addr().BitLen()-subnet.Bits()), subnet.Bits())
}

// plus adds n<<shift to an address.
func plus(a netip.Addr, n int64, shift int) netip.Addr {
	sum := new(big.Int).SetBytes(a.AsSlice())
	sum.Add(sum, new(big.Int).Lsh(big.NewInt(n), uint(shift)))
	bytes := make([]byte, a.BitLen()/8+1) // room for an overflow, which is cut off
	sum.FillBytes(bytes)
	result, _ := netip.AddrFromSlice(bytes[1:])
	return result
}

// pointToPoint reports whether a subnet has two addresses, which are both for hosts (RFC 3021, RFC 6164).
func pointToPoint(subnet netip.Prefix) bool { return subnet.Bits() == subnet.Addr().BitLen()-1 }

// freeAddress returns the first address of a range, within its subnet, that is not used. The
// subnet's own address and the last one are given only if it has no others.
func freeAddress(subnet, within netip.Prefix, used func(netip.Addr) bool) (netip.Addr, error) {
	last := plus(after(subnet).Addr(), -1, 0)
	for a := within.Addr(); within.Contains(a); a = a.Next() {
		reserved := !pointToPoint(subnet) && (a == subnet.Addr() || a == last)
		if !reserved && !used(a) {
			return a, nil
		}
	}
	return netip.Addr{}, errFull
}
