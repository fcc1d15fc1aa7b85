// Package digtest is a name server on loopback for tests.
package digtest

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// Serve answers from a zone file until the test ends, over UDP and TCP on one port. A name
// that begins with "big." comes cut short over UDP.
func Serve(t testing.TB, zone string) netip.AddrPort {
	t.Helper()
	var records []dns.RR
	p := dns.NewZoneParser(strings.NewReader(zone), "", "")
	for rr, ok := p.Next(); ok; rr, ok = p.Next() {
		records = append(records, rr)
	}
	if err := p.Err(); err != nil {
		t.Fatal(err)
	}
	packets, listener := listen(t)
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		answer := reply(records, question)
		if strings.HasPrefix(question.Question[0].Name, "big.") && w.RemoteAddr().Network() == "udp" {
			answer.Answer, answer.Truncated = nil, true
		}
		w.WriteMsg(answer)
	})
	for _, server := range []*dns.Server{{PacketConn: packets, Handler: handler}, {Listener: listener, Handler: handler}} {
		started, ended := make(chan struct{}), make(chan error, 1)
		server.NotifyStartedFunc = func() { close(started) }
		go func() { ended <- server.ActivateAndServe() }()
		select {
		case <-started:
		case err := <-ended:
			t.Fatal(err)
		}
		t.Cleanup(func() {
			server.Shutdown()
			<-ended
		})
	}
	return netip.MustParseAddrPort(packets.LocalAddr().String())
}

// listen finds a port that is free for both.
func listen(t testing.TB) (net.PacketConn, net.Listener) {
	for range 100 {
		packets, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listener, err := net.Listen("tcp", packets.LocalAddr().String())
		if err == nil {
			return packets, listener
		}
		packets.Close()
	}
	t.Fatal("no port is free for both UDP and TCP")
	return nil, nil
}

// reply answers a question from records. It follows a CNAME, and gives the first record,
// which should be the SOA, with an answer that is empty. Who asks for what is not there
// gets an extended error (RFC 8914).
func reply(records []dns.RR, question *dns.Msg) *dns.Msg {
	m := new(dns.Msg).SetReply(question)
	m.RecursionAvailable, m.Compress = true, true
	q := question.Question[0]
	name, known := q.Name, false
	for i := 0; i < len(records); i++ {
		rr := records[i]
		if !strings.EqualFold(rr.Header().Name, name) {
			continue
		}
		known = true
		alias, isAlias := rr.(*dns.CNAME)
		if isAlias || q.Qtype == dns.TypeANY || rr.Header().Rrtype == q.Qtype {
			m.Answer = append(m.Answer, rr)
		}
		if isAlias && q.Qtype != dns.TypeCNAME {
			name, i = alias.Target, -1
		}
	}
	if !known {
		m.Rcode = dns.RcodeNameError
	}
	if len(m.Answer) == 0 {
		m.Ns = records[:1]
	}
	if opt := question.IsEdns0(); opt != nil {
		m.SetEdns0(1232, opt.Do())
		if !known {
			why := &dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeBlocked, ExtraText: "no such name"}
			m.IsEdns0().Option = []dns.EDNS0{why}
		}
	}
	return m
}
