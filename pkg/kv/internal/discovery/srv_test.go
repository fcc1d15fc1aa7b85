package discovery

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// zone is what the domain of the test has.
const zone = `
_etcd-server._tcp.cluster.test. 60 IN SRV 0 0 2380 one.cluster.test.
_etcd-server._tcp.cluster.test. 60 IN SRV 1 0 2380 two.cluster.test.
_etcd-server-ssl-blue._tcp.cluster.test. 60 IN SRV 0 0 2380 one.cluster.test.
one.cluster.test. 60 IN A 192.0.2.1
two.cluster.test. 60 IN A 192.0.2.2
`

// nameserver returns a resolver that asks a server that has the zone.
func nameserver(t *testing.T) *net.Resolver {
	t.Helper()
	var records []dns.RR
	for parser := dns.NewZoneParser(strings.NewReader(zone), "", ""); ; {
		record, ok := parser.Next()
		if !ok {
			if err := parser.Err(); err != nil {
				t.Fatal(err)
			}
			break
		}
		records = append(records, record)
	}
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &dns.Server{PacketConn: socket, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		answer := new(dns.Msg).SetReply(question)
		known := false
		for _, record := range records {
			if strings.EqualFold(record.Header().Name, question.Question[0].Name) {
				known = true
				if record.Header().Rrtype == question.Question[0].Qtype {
					answer.Answer = append(answer.Answer, record)
				}
			}
		}
		if !known {
			answer.Rcode = dns.RcodeNameError
		}
		w.WriteMsg(answer)
	})}
	go server.ActivateAndServe()
	t.Cleanup(func() { socket.Close() })
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "udp", socket.LocalAddr().String())
	}}
}

func TestRecords(t *testing.T) {
	names := nameserver(t)
	for _, test := range []struct{ domain, service, peer, want string }{
		{"cluster.test", "", "http://two.cluster.test:2380", "0=http://one.cluster.test:2380,me=http://two.cluster.test:2380"},
		{"cluster.test", "", "http://192.0.2.1:2380", "me=http://one.cluster.test:2380,1=http://two.cluster.test:2380"},
		{"cluster.test", "blue", "https://one.cluster.test:2380", "me=https://one.cluster.test:2380"},
		{"cluster.test", "", "http://192.0.2.1:2381", "cannot find this member in DNS: none of"},
		{"cluster.test", "red", "http://192.0.2.1:2380", "cannot find the members in DNS: "},
		{"cluster.test", "", "http://three.cluster.test:2380", "cannot find this member in DNS: lookup three"},
	} {
		got, err := Records(t.Context(), names, test.domain, test.service, "me", []string{test.peer})
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, test.want) {
			t.Errorf("%s finds %s, want %s", test.peer, got, test.want)
		}
	}
}
