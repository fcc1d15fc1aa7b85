package zone

import (
	"iter"
	"net/netip"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/model/service"
)

func header(name string, kind uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET}
}

// soa has the form of a locally served zone (RFC 6303): nothing transfers it.
func soa(name string) dns.RR {
	return &dns.SOA{Hdr: header(name, dns.TypeSOA), Ns: "localhost.", Mbox: "nobody.invalid.", Serial: 1, Refresh: 3600, Retry: 1200, Expire: 604800}
}

func matches(kind uint16, address netip.Addr) bool {
	switch kind {
	case dns.TypeA:
		return address.Is4()
	case dns.TypeAAAA:
		return address.Is6()
	}
	return kind == dns.TypeANY
}

func addressRecords(to []dns.RR, name string, kind uint16, addresses []netip.Addr) []dns.RR {
	for _, address := range addresses {
		switch {
		case !matches(kind, address):
		case address.Is4():
			to = append(to, &dns.A{Hdr: header(name, dns.TypeA), A: address.AsSlice()})
		default:
			to = append(to, &dns.AAAA{Hdr: header(name, dns.TypeAAAA), AAAA: address.AsSlice()})
		}
	}
	return to
}

func rotated(instances []service.Instance, turn uint32) iter.Seq[*service.Instance] {
	return func(yield func(*service.Instance) bool) {
		for n := range instances {
			if !yield(&instances[(uint64(turn)+uint64(n))%uint64(len(instances))]) {
				return
			}
		}
	}
}
