// Package zone answers DNS queries for corebox. from the services and nodes that it was
// given. It does no I/O and no locking.
package zone

import (
	"encoding/hex"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/model/service"
)

// Origin is the zone's name.
const Origin = "corebox."

// maxAnswers keeps a response under the 64 KiB of DNS over TCP. A larger service is answered
// with a window that moves from query to query.
const maxAnswers = 256

// A Zone holds the records. The zero value is not loaded, and answers SERVFAIL.
type Zone struct {
	// Services and Nodes are nil until they are loaded.
	Services Services
	Nodes    Nodes
}

// Nodes maps a node's name to its addresses.
type Nodes map[string][]netip.Addr

// Services maps a service's name to its instances, sorted.
type Services map[string][]service.Instance

// Put adds or replaces an instance.
func (s Services) Put(i service.Instance) {
	list := s[i.Service]
	if at, found := slices.BinarySearchFunc(list, i, service.Compare); found {
		list[at] = i
	} else {
		s[i.Service] = slices.Insert(list, at, i)
	}
}

// Delete removes the instance with a key, if there is one.
func (s Services) Delete(key string) {
	switch name, at, found := s.find(key); {
	case found && len(s[name]) == 1:
		delete(s, name)
	case found:
		s[name] = slices.Delete(s[name], at, at+1)
	}
}

// Has reports whether there is an instance with a key.
func (s Services) Has(key string) bool {
	_, _, found := s.find(key)
	return found
}

func (s Services) find(key string) (name string, at int, found bool) {
	name, rest, _ := strings.Cut(strings.TrimPrefix(key, service.Prefix), "/")
	node, id, _ := strings.Cut(rest, "/")
	at, found = slices.BinarySearchFunc(s[name], service.Instance{Service: name, Node: node, ID: id}, service.Compare)
	return name, at, found
}

// All returns every instance, sorted.
func (s Services) All() []service.Instance {
	all := []service.Instance{}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		all = append(all, s[name]...)
	}
	return all
}

// Contains reports whether a fully qualified name is in the zone.
func Contains(name string) bool { return dns.IsSubDomain(Origin, name) }

// Answer fills in reply for a question in the zone. Successive values of turn rotate the
// records, which spreads clients that take the first.
//
// Every TTL is 0, also of negative answers: the server is on the client's own node, and a
// cache would only delay changes.
func (z *Zone) Answer(reply *dns.Msg, q dns.Question, turn uint32) {
	switch {
	case q.Qclass != dns.ClassINET || q.Qtype == dns.TypeAXFR || q.Qtype == dns.TypeIXFR:
		reply.Rcode = dns.RcodeRefused
		return
	case z.Services == nil || z.Nodes == nil:
		reply.Rcode = dns.RcodeServerFailure
		return
	}
	reply.Authoritative = true
	labels := dns.SplitDomainName(strings.ToLower(q.Name))
	if !z.lookup(reply, q, labels[:len(labels)-1], turn) {
		reply.Rcode = dns.RcodeNameError
	}
	if len(reply.Answer) == 0 {
		reply.Ns = []dns.RR{soa(Origin)} // RFC 2308
	}
}

// lookup reports whether the name exists. One with only names below it does (RFC 8020).
func (z *Zone) lookup(reply *dns.Msg, q dns.Question, labels []string, turn uint32) bool {
	if len(labels) == 0 {
		switch q.Qtype {
		case dns.TypeSOA, dns.TypeANY:
			reply.Answer = []dns.RR{soa(q.Name)}
		case dns.TypeNS:
			reply.Answer = []dns.RR{&dns.NS{Hdr: header(q.Name, dns.TypeNS), Ns: "localhost."}}
		}
		return true
	}
	kind, labels := labels[len(labels)-1], labels[:len(labels)-1]
	var addresses []netip.Addr
	switch {
	case len(labels) == 0:
		return kind == "service" || kind == "any" || kind == "node" || kind == "addr"
	case kind == "service":
		return z.lookupService(reply, q, labels, turn)
	case kind == "any" && len(labels) == 1:
		return lookupAny(reply, q, z.Services[labels[0]], turn)
	case kind == "node" && len(labels) == 1:
		addresses = z.Nodes[labels[0]]
	case kind == "addr" && len(labels) == 1:
		raw, err := hex.DecodeString(labels[0])
		if address, ok := netip.AddrFromSlice(raw); ok && err == nil {
			addresses = []netip.Addr{address}
		}
	}
	reply.Answer = addressRecords(nil, q.Name, q.Qtype, addresses)
	return len(addresses) > 0
}

// lookupService answers NAME and, for RFC 2782, _NAME._PROTOCOL.
func (z *Zone) lookupService(reply *dns.Msg, q dns.Question, labels []string, turn uint32) bool {
	var instances []service.Instance
	switch last := labels[len(labels)-1]; {
	case last != "_tcp" && last != "_udp":
		if len(labels) == 1 {
			instances = z.Services[last]
		}
	case len(labels) == 1:
		return true
	case len(labels) == 2 && labels[0][0] == '_':
		instances = slices.DeleteFunc(slices.Clone(z.Services[labels[0][1:]]), func(i service.Instance) bool { return string(i.Protocol) != last[1:] })
	}
	if q.Qtype == dns.TypeSRV {
		z.answerSRV(reply, q.Name, instances, turn)
	} else if len(labels) == 1 {
		answerAddresses(reply, q, instances, turn)
	}
	return len(instances) > 0
}

// lookupAny answers with one instance. It spreads clients that sort the addresses, as
// getaddrinfo(3) does, and would all choose the same from a full answer.
func lookupAny(reply *dns.Msg, q dns.Question, instances []service.Instance, turn uint32) bool {
	eligible := slices.DeleteFunc(slices.Clone(instances), func(i service.Instance) bool {
		return !slices.ContainsFunc(i.Addresses, func(address netip.Addr) bool { return matches(q.Qtype, address) })
	})
	if len(eligible) > 0 {
		reply.Answer = addressRecords(nil, q.Name, q.Qtype, eligible[turn%uint32(len(eligible))].Addresses)
	}
	return len(instances) > 0
}

func answerAddresses(reply *dns.Msg, q dns.Question, instances []service.Instance, turn uint32) {
	var addresses []netip.Addr
	for i := range rotated(instances, turn) {
		for _, address := range i.Addresses {
			if matches(q.Qtype, address) && !slices.Contains(addresses, address) {
				addresses = append(addresses, address)
			}
		}
		if len(addresses) >= maxAnswers {
			addresses = addresses[:maxAnswers]
			break
		}
	}
	reply.Answer = addressRecords(nil, q.Name, q.Qtype, addresses)
}

// answerSRV names an instance's node as the target if that has exactly the instance's
// addresses, and otherwise each address, as HEX.addr.corebox.
func (z *Zone) answerSRV(reply *dns.Msg, name string, instances []service.Instance, turn uint32) {
	ports := map[string][]uint16{} // by target
	add := func(target string, port uint16, addresses ...netip.Addr) {
		if len(reply.Answer) == maxAnswers || slices.Contains(ports[target], port) {
			return
		}
		if ports[target] == nil {
			reply.Extra = addressRecords(reply.Extra, target, dns.TypeANY, addresses)
		}
		ports[target] = append(ports[target], port)
		reply.Answer = append(reply.Answer, &dns.SRV{Hdr: header(name, dns.TypeSRV), Priority: 1, Weight: 1, Port: port, Target: target})
	}
	for i := range rotated(instances, turn) {
		if len(reply.Answer) == maxAnswers {
			return
		}
		if slices.Equal(z.Nodes[i.Node], i.Addresses) {
			add(i.Node+".node."+Origin, i.Port, i.Addresses...)
			continue
		}
		for _, address := range i.Addresses {
			add(hex.EncodeToString(address.AsSlice())+".addr."+Origin, i.Port, address)
		}
	}
}
