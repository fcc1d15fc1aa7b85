package network

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestRepliesFitTheClient(t *testing.T) {
	const replicas = 60
	s := newService(nil)
	for i := range replicas {
		address := netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})
		s.hosts[fmt.Sprint(i)] = &host{Endpoints: []endpoint{{NetworkID: "1", Network: "lan", Addresses: []netip.Addr{address}, Names: []string{"web"}}}}
	}
	question := func() *dns.Msg { return new(dns.Msg).SetQuestion("web.", dns.TypeA) }
	if reply := s.answer("0", nil, question(), "udp"); !reply.Truncated || len(reply.Answer) == 0 || reply.Len() > dns.MinMsgSize {
		t.Errorf("over UDP: %d bytes, truncated: %v", reply.Len(), reply.Truncated)
	}
	for protocol, q := range map[string]*dns.Msg{"tcp": question(), "udp": question().SetEdns0(1232, false)} {
		if reply := s.answer("0", nil, q, protocol); reply.Truncated || len(reply.Answer) != replicas {
			t.Errorf("%s: %d addresses", protocol, len(reply.Answer))
		}
	}
}

func TestFailingUpstreamIsPassedOver(t *testing.T) {
	ask := func(server string) (*dns.Msg, error) {
		code, ok := dns.StringToRcode[server]
		if !ok {
			return nil, os.ErrDeadlineExceeded
		}
		return &dns.Msg{MsgHdr: dns.MsgHdr{Rcode: code}}, nil
	}
	for want, servers := range map[string][]string{
		"NOERROR": {"silent", "SERVFAIL", "REFUSED", "NOERROR"}, "NXDOMAIN": {"NXDOMAIN", "NOERROR"}, "REFUSED": {"REFUSED", "silent"},
	} {
		if got := dns.RcodeToString[firstAnswer(servers, ask).Rcode]; got != want {
			t.Errorf("%v: %s, want %s", servers, got, want)
		}
	}
}

func TestClientThatDoesNotRead(t *testing.T) {
	server, client := net.Pipe()
	defer func() { _ = client.Close() }()
	if _, err := (timedConn{server, time.Millisecond}).Write([]byte("reply")); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	if _, err := client.Write([]byte("query")); err == nil {
		t.Error("the connection is still open")
	}
}

func TestProxyWaitsForItsPort(t *testing.T) {
	held, err := net.ListenTCP("tcp6", &net.TCPAddr{IP: net.IPv6loopback})
	if errors.Is(err, unix.EADDRNOTAVAIL) || errors.Is(err, unix.EAFNOSUPPORT) {
		need.Missing(t, "IPv6 on the loopback interface")
	} else if err != nil {
		t.Fatal(err)
	}
	config := proxyConfig{From: netip.MustParseAddrPort(held.Addr().String())}
	if _, err := startProxy(config, time.Now()); !errors.Is(err, unix.EADDRINUSE) {
		t.Fatalf("past the deadline: %v", err)
	}
	time.AfterFunc(5*retryBind, func() { _ = held.Close() })
	p, err := startProxy(config, time.Now().Add(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	_ = p.Close()
}
