package network

import (
	"net/netip"
	"strings"

	"github.com/miekg/dns"
)

const lifetime = 600 // seconds, as Docker says; names change only when containers do

func (n *Networks) answer(m *member, q *dns.Msg, protocol string) *dns.Msg {
	reply := new(dns.Msg).SetReply(q)
	reply.RecursionAvailable = true
	if len(q.Question) != 1 {
		reply.Rcode = dns.RcodeFormatError
		return reply
	}
	question := q.Question[0]
	if found := n.lookup(m, strings.TrimSuffix(question.Name, ".")); len(found) > 0 {
		for _, s := range found {
			header := dns.RR_Header{Name: question.Name, Rrtype: question.Qtype, Class: dns.ClassINET, Ttl: lifetime}
			if question.Qtype == dns.TypeA && s.IPAddress.IsValid() {
				reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: s.IPAddress.AsSlice()})
			}
			if question.Qtype == dns.TypeAAAA && s.GlobalIPv6Address.IsValid() {
				reply.Answer = append(reply.Answer, &dns.AAAA{Hdr: header, AAAA: s.GlobalIPv6Address.AsSlice()})
			}
		}
		return reply
	}
	if name := n.reverse(m, question); name != "" {
		reply.Answer = []dns.RR{&dns.PTR{Hdr: dns.RR_Header{Name: question.Name, Rrtype: dns.TypePTR, Class: dns.ClassINET, Ttl: lifetime}, Ptr: name + "."}}
		return reply
	}
	if answered := m.resolver.forward(q, protocol, n.confined(m)); answered != nil {
		return answered
	}
	reply.Rcode = dns.RcodeServerFailure
	return reply
}

// reverse returns the container with the address that a PTR question is about.
func (n *Networks) reverse(who *member, q dns.Question) string {
	if q.Qtype != dns.TypePTR {
		return ""
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for network := range who.plugs {
		for _, m := range n.members {
			s := m.plugs[network]
			if s == nil {
				continue
			}
			for _, a := range []netip.Addr{s.IPAddress, s.GlobalIPv6Address} {
				if reversed, err := dns.ReverseAddr(a.String()); err == nil && reversed == q.Name {
					return m.name + "." + n.all[network].Name
				}
			}
		}
	}
	return ""
}

// confined says that none of a container's networks has a way out.
func (n *Networks) confined(m *member) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(m.gateways("")) == 0
}
