package zone

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/model/service"
)

func instance(name, node string, port uint16, protocol service.Protocol, addresses ...string) service.Instance {
	i := service.Instance{Service: name, Node: node, ID: fmt.Sprint(port, protocol), Port: port, Protocol: protocol}
	for _, address := range addresses {
		i.Addresses = append(i.Addresses, netip.MustParseAddr(address))
	}
	return i
}

func example() *Zone {
	z := &Zone{Services: Services{}, Nodes: Nodes{"n1": {netip.MustParseAddr("10.0.0.1")}, "n2": {netip.MustParseAddr("fd00::2")}}}
	z.Services.Put(instance("web", "n1", 80, service.TCP, "10.0.0.1"))
	z.Services.Put(instance("web", "n1", 81, service.TCP, "10.0.0.1"))
	z.Services.Put(instance("web", "n2", 80, service.TCP, "fd00::2"))
	z.Services.Put(instance("log", "n1", 514, service.UDP, "10.9.0.1"))
	return z
}

func ask(z *Zone, name string, kind uint16, turn uint32) *dns.Msg {
	reply := new(dns.Msg).SetReply(new(dns.Msg).SetQuestion(name, kind))
	z.Answer(reply, reply.Question[0], turn)
	return reply
}

func TestAnswer(t *testing.T) {
	for question, want := range map[string]string{
		"web.service.corebox. A":           "NOERROR 10.0.0.1",
		"WEB.Service.CoreBox. AAAA":        "NOERROR fd00::2",
		"web.service.corebox. ANY":         "NOERROR 10.0.0.1, fd00::2",
		"web.service.corebox. SRV":         "NOERROR 1 1 80 n1.node.corebox., 1 1 81 n1.node.corebox., 1 1 80 n2.node.corebox., 10.0.0.1, fd00::2",
		"_log._udp.service.corebox. SRV":   "NOERROR 1 1 514 0a090001.addr.corebox., 10.9.0.1",
		"0a090001.addr.corebox. A":         "NOERROR 10.9.0.1",
		"n1.node.corebox. A":               "NOERROR 10.0.0.1",
		"n2.node.corebox. AAAA":            "NOERROR fd00::2",
		"corebox. NS":                      "NOERROR localhost.",
		"log.service.corebox. AAAA":        "NOERROR SOA",
		"web.service.corebox. MX":          "NOERROR SOA",
		"n1.node.corebox. AAAA":            "NOERROR SOA",
		"n1.node.corebox. SRV":             "NOERROR SOA",
		"_web._tcp.service.corebox. A":     "NOERROR SOA",
		"_tcp.service.corebox. SRV":        "NOERROR SOA",
		"service.corebox. A":               "NOERROR SOA",
		"node.corebox. A":                  "NOERROR SOA",
		"corebox. A":                       "NOERROR SOA",
		"_log._tcp.service.corebox. SRV":   "NXDOMAIN SOA",
		"db.service.corebox. A":            "NXDOMAIN SOA",
		"a.web.service.corebox. A":         "NXDOMAIN SOA",
		"n3.node.corebox. A":               "NXDOMAIN SOA",
		"a.n1.node.corebox. A":             "NXDOMAIN SOA",
		"0a09.addr.corebox. A":             "NXDOMAIN SOA",
		"web.corebox. A":                   "NXDOMAIN SOA",
		`web\.service.corebox. A`:          "NXDOMAIN SOA",
		"a._web._tcp.service.corebox. SRV": "NXDOMAIN SOA",
		"corebox. AXFR":                    "REFUSED ",
	} {
		name, kind, _ := strings.Cut(question, " ")
		reply := ask(example(), name, dns.StringToType[kind], 0)
		var records []string
		for _, record := range slices.Concat(reply.Answer, reply.Extra) {
			records = append(records, strings.TrimPrefix(record.String(), record.Header().String()))
		}
		for _, record := range reply.Ns {
			records = append(records, dns.TypeToString[record.Header().Rrtype])
		}
		if got := dns.RcodeToString[reply.Rcode] + " " + strings.Join(records, ", "); got != want {
			t.Errorf("%s: got %q, want %q", question, got, want)
		}
		if len(reply.Answer) > 0 && reply.Answer[0].Header().Name != name {
			t.Errorf("%s: the answer changes the name's case", question)
		}
	}
}

func TestUnloadedZoneDeniesNothing(t *testing.T) {
	for _, z := range []*Zone{{}, {Nodes: Nodes{}}, {Services: Services{}}} {
		if reply := ask(z, "web.service.corebox.", dns.TypeA, 0); reply.Rcode != dns.RcodeServerFailure {
			t.Errorf("%+v: %v", z, reply)
		}
	}
}

func TestLargeServiceRotates(t *testing.T) {
	z := example()
	const size = 2 * maxAnswers
	for n := range size {
		z.Services.Put(instance("big", fmt.Sprint("m", n), 80, service.TCP, fmt.Sprintf("fd00::1:%x", n)))
	}
	for _, kind := range []uint16{dns.TypeAAAA, dns.TypeSRV} {
		first := map[string]bool{}
		for turn := range uint32(size) {
			reply := ask(z, "big.service.corebox.", kind, turn)
			if first[reply.Answer[0].String()] = true; len(reply.Answer) != maxAnswers || reply.Len() > dns.MaxMsgSize {
				t.Fatalf("%d answers in %d bytes", len(reply.Answer), reply.Len())
			}
		}
		if len(first) != size {
			t.Errorf("%d of %d instances ever come first", len(first), size)
		}
	}
}

func TestServicesAgreeWithAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	services, model := Services{}, map[string]service.Instance{}
	for n := range 2000 {
		i := instance([]string{"a", "a-b", "b"}[random.IntN(3)], []string{"n", "n-1"}[random.IntN(2)], uint16(1+random.IntN(2)), service.TCP, fmt.Sprint("10.0.0.", n%200))
		if random.IntN(2) == 0 {
			services.Put(i)
			model[i.Key()] = i
		} else {
			services.Delete(i.Key())
			delete(model, i.Key())
		}
		_, has := model[i.Key()]
		if got, want := fmt.Sprint(services.All()), fmt.Sprint(slices.SortedFunc(maps.Values(model), service.Compare)); got != want || services.Has(i.Key()) != has {
			t.Fatalf("step %d: got %s, want %s", n, got, want)
		}
		if list, found := services[i.Service]; found && len(list) == 0 {
			t.Fatalf("step %d: an empty service remains", n)
		}
	}
}

func FuzzAnswer(f *testing.F) {
	for _, name := range []string{"_web._tcp.service.corebox.", `a\.corebox.`, `\000.addr.corebox.`, "."} {
		query, err := new(dns.Msg).SetQuestion(name, dns.TypeSRV).Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(query)
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		var q dns.Msg
		if q.Unpack(packet) != nil || len(q.Question) != 1 || !Contains(q.Question[0].Name) {
			return
		}
		if _, err := ask(example(), q.Question[0].Name, q.Question[0].Qtype, 7).Pack(); err != nil {
			t.Errorf("%v: %v", q.Question, err)
		}
	})
}
