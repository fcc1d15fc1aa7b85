package dig

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/applets/network/dig/internal/dig/digtest"
)

const zone = `$ORIGIN example.test.
@ 60 IN SOA ns1 admin 1 3600 600 86400 60
host 60 IN A 192.0.2.1
big 60 IN A 192.0.2.2
`

func client(addresses ...netip.AddrPort) Client {
	c := Client{Timeout: 20 * time.Second, Tries: 1}
	for _, a := range addresses {
		c.Servers = append(c.Servers, Server{Name: a.Addr().String(), Addr: a})
	}
	return c
}

func question(name string) Question {
	return Question{Name: name, Type: dns.TypeA, Class: dns.ClassINET, Recurse: true, EDNS: true, Size: 1232}
}

func TestAsk(t *testing.T) {
	server := digtest.Serve(t, zone)
	for _, test := range []struct {
		name, answer string
		rcode        int
		tcp, isTCP   bool
		cut          bool
	}{
		{name: "host.example.test", answer: "192.0.2.1\n"},
		{name: "HOST.example.test.", answer: "192.0.2.1\n"},
		{name: "host.example.test", answer: "192.0.2.1\n", tcp: true, isTCP: true},
		{name: "big.example.test", answer: "192.0.2.2\n", isTCP: true, cut: true},
		{name: "nothing.example.test", rcode: dns.RcodeNameError},
	} {
		c := client(server)
		c.TCP = test.tcp
		a, err := c.Ask(context.Background(), question(test.name))
		if err != nil {
			t.Errorf("%s: %v", test.name, err)
			continue
		}
		var out bytes.Buffer
		Format{Short: true}.Write(&out, a)
		if out.String() != test.answer || a.Rcode != test.rcode || a.TCP != test.isTCP || a.Cut != test.cut {
			t.Errorf("%s: %q, %s, TCP %v, cut %v", test.name, &out, a.Status(), a.TCP, a.Cut)
		}
	}
}

func TestAskNextServer(t *testing.T) {
	closed := netip.MustParseAddrPort("127.0.0.1:1")
	server := digtest.Serve(t, zone)
	a, err := client(closed, server).Ask(context.Background(), question("host.example.test"))
	if err != nil || a.Server.Addr != server {
		t.Errorf("%v, %v", a, err)
	}
	if _, err := client(closed).Ask(context.Background(), question("host.example.test")); err == nil || err.Error() != "127.0.0.1#1: connection refused" {
		t.Error(err)
	}
	if _, err := client().Ask(context.Background(), question("host.example.test")); err == nil {
		t.Error("there was an answer without a server")
	}
}

// TestForged has a server that first answers with another id, then about another name.
func TestForged(t *testing.T) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	served := make(chan error, 1)
	go func() {
		packet := make([]byte, dns.MaxMsgSize)
		n, from, err := socket.ReadFrom(packet)
		var asked dns.Msg
		err = errors.Join(err, asked.Unpack(packet[:n]))
		reply := new(dns.Msg).SetReply(&asked)
		for _, change := range []func(){func() { reply.Id++ }, func() { reply.Id--; reply.Question[0].Name = "other.test." }} {
			change()
			bytes, packing := reply.Pack()
			_, writing := socket.WriteTo(bytes, from)
			err = errors.Join(err, packing, writing)
		}
		served <- err
	}()
	_, err = client(netip.MustParseAddrPort(socket.LocalAddr().String())).Ask(context.Background(), question("host.example.test"))
	if err == nil || !strings.HasSuffix(err.Error(), "the response does not match the query") {
		t.Errorf("the error is %v", err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
}

func TestTimeout(t *testing.T) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0") // it never answers
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	c := client(netip.MustParseAddrPort(socket.LocalAddr().String()))
	c.Timeout = time.Millisecond
	if _, err := c.Ask(context.Background(), question("host.example.test")); err == nil || !strings.HasSuffix(err.Error(), ": timed out") {
		t.Errorf("the error is %v", err)
	}
}

// FuzzWrite has any message from outside written in each way.
func FuzzWrite(f *testing.F) {
	for _, record := range []string{
		`a.test. 1 IN SVCB 1 . alpn=h2 port=1`, `a.test. 1 IN TXT "x"`, `. 1 IN TLSA 3 1 1 00`, `a.test. 1 IN TYPE65280 \# 0`, `a.test. 1 IN RRSIG`,
	} {
		m := new(dns.Msg).SetQuestion("a.test.", dns.TypeANY)
		if rr, err := dns.NewRR(record); err == nil {
			m.Answer = []dns.RR{rr}
		}
		m.SetEdns0(1232, true)
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_EDE{InfoCode: 15, ExtraText: "\x1b[2J"}}
		packet, err := m.Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(packet)
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		a := &Answer{Msg: new(dns.Msg)}
		if a.Unpack(packet) != nil {
			return
		}
		var short, full, lookup bytes.Buffer
		Format{Short: true}.Write(&short, a)
		Full().Write(&full, a)
		WriteLookup(&lookup, a.Answer)
		records := slices.DeleteFunc(a.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT })
		if got := strings.Count(short.String(), "\n"); got != len(records) {
			t.Errorf("%d lines for %d records:\n%s", got, len(records), &short)
		}
		for _, text := range []string{short.String(), full.String(), lookup.String()} {
			if i := strings.IndexFunc(text, func(r rune) bool { return r < ' ' && r != '\n' && r != '\t' || r == 0x7f }); i >= 0 {
				t.Errorf("there is a control character at %d of %q", i, text)
			}
		}
	})
}
