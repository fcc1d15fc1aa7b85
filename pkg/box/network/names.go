package network

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/box/rehearsal"
)

const lifetime = 600 // seconds, as Docker says; names change only when containers do

func (s *service) answer(id string, r *resolver, q *dns.Msg, protocol string) *dns.Msg {
	reply := new(dns.Msg).SetReply(q)
	reply.RecursionAvailable = true
	if len(q.Question) != 1 {
		reply.Rcode = dns.RcodeFormatError
		return reply
	}
	s.mu.RLock()
	who := cmp.Or(s.hosts[id], &host{Confined: true})
	records, known := s.records(who, q.Question[0])
	remote := s.groupService(who, q.Question[0].Name, known)
	s.mu.RUnlock()
	if answered := r.askNode(q, remote, protocol); answered != nil {
		return answered
	}
	if known {
		reply.Answer = records
		reply.Truncate(replySize(q, protocol))
		return reply
	}
	if answered := r.forward(q, protocol, who.Confined || who.Sealed || rehearsal.IsOn("/")); answered != nil {
		return answered
	}
	reply.Rcode = dns.RcodeServerFailure
	return reply
}

// replySize returns how many bytes a client accepts (RFC 6891, section 6.2.3).
func replySize(q *dns.Msg, protocol string) int {
	if protocol != "udp" {
		return dns.MaxMsgSize
	}
	if extended := q.IsEdns0(); extended != nil {
		return int(extended.UDPSize())
	}
	return dns.MinMsgSize
}

// records answers a question about a container. The caller holds mu.
func (s *service) records(who *host, q dns.Question) (records []dns.RR, known bool) {
	header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: lifetime}
	if name := s.reverse(who, q); name != "" {
		return []dns.RR{&dns.PTR{Hdr: header, Ptr: name + "."}}, true
	}
	found := s.lookup(who, strings.TrimSuffix(q.Name, "."))
	for _, address := range found {
		if q.Qtype == dns.TypeA && address.Is4() {
			records = append(records, &dns.A{Hdr: header, A: address.AsSlice()})
		}
		if q.Qtype == dns.TypeAAAA && address.Is6() {
			records = append(records, &dns.AAAA{Hdr: header, AAAA: address.AsSlice()})
		}
	}
	return records, len(found) > 0
}

// neighbours yields the containers on a network, with their endpoints there.
func (s *service) neighbours(network string) iter.Seq2[*host, endpoint] {
	return func(yield func(*host, endpoint) bool) {
		for _, h := range s.hosts {
			for _, e := range h.Endpoints {
				if e.NetworkID == network && !yield(h, e) {
					return
				}
			}
		}
	}
}

// lookup finds the containers that a name means for a member. They are all on ONE network, the
// first that has the name: the same name on another may belong to another project. As in dockerd,
// a link's alias comes before a name, and that before NAME.NETWORK.
func (s *service) lookup(who *host, name string) []netip.Addr {
	for _, meaning := range []func(endpoint, string) string{linkTarget, plainName, unqualified} {
		for _, own := range who.Endpoints {
			if own.Network == "bridge" { // Docker resolves no names there
				continue
			}
			if found := s.named(own.NetworkID, meaning(own, name)); len(found) > 0 {
				return found
			}
		}
	}
	return nil
}

// linkTarget returns the container that an alias stands for, or "".
func linkTarget(own endpoint, name string) string {
	for _, link := range own.Links {
		if other, alias, _ := strings.Cut(link, ":"); strings.EqualFold(alias, name) {
			return other
		}
	}
	return ""
}

// plainName returns the name, unless an alias hides it.
func plainName(own endpoint, name string) string {
	if linkTarget(own, name) != "" {
		return ""
	}
	return name
}

// unqualified returns NAME for NAME.NETWORK, or "".
func unqualified(own endpoint, name string) string {
	short, ok := strings.CutSuffix(strings.ToLower(name), "."+strings.ToLower(own.Network))
	if !ok {
		return ""
	}
	return short
}

// named returns the addresses of the containers that have a name on a network.
func (s *service) named(network, name string) (found []netip.Addr) {
	if name == "" {
		return nil
	}
	is := func(other string) bool { return strings.EqualFold(other, name) }
	for h, e := range s.neighbours(network) {
		if is(h.Name) || slices.ContainsFunc(e.Names, is) {
			found = append(found, e.Addresses...)
		}
	}
	return found
}

// reverse returns the container with the address that a PTR question is about.
func (s *service) reverse(who *host, q dns.Question) string {
	if q.Qtype != dns.TypePTR {
		return ""
	}
	for _, own := range who.Endpoints {
		for h, e := range s.neighbours(own.NetworkID) {
			for _, a := range e.Addresses {
				if reversed, err := dns.ReverseAddr(a.String()); err == nil && reversed == q.Name {
					return h.Name + "." + e.Network
				}
			}
		}
	}
	return ""
}
