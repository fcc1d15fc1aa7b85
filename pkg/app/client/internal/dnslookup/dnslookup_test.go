package dnslookup

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// serve starts a server that responds to each request with some records.
func serve(t *testing.T, code int, records ...string) string {
	var answer []dns.RR
	for _, text := range records {
		record, err := dns.NewRR(text)
		require.NoError(t, err)
		answer = append(answer, record)
	}
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	server := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, request *dns.Msg) {
		response := new(dns.Msg).SetRcode(request, code)
		response.Answer = answer
		_ = w.WriteMsg(response) // the client fails
	})}
	go func() { _ = server.ActivateAndServe() }() // it ends with the socket
	return conn.LocalAddr().String()
}

func TestAnAnswerHasWhatAnyServerSays(t *testing.T) {
	var a Answer
	require.NoError(t, a.ask(t.Context(), serve(t, dns.RcodeSuccess, "www.test. 20 CNAME a.test.", "a.test. 7 A 192.0.2.1"), "www.test."))
	require.Equal(t, Answer{Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, TTL: 20 * time.Second, target: "a.test."}, a)
	require.NoError(t, a.ask(t.Context(), serve(t, dns.RcodeSuccess, "a.test. 300 AAAA 2001:db8::2"), "a.test."))
	require.Len(t, a.Addresses, 2)
	require.Equal(t, 5*time.Minute, a.TTL)
	require.ErrorContains(t, a.ask(t.Context(), serve(t, dns.RcodeServerFailure), "a.test."), "SERVFAIL")
}
