package lab

import (
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/miekg/dns"
)

// serveFiles offers the directory www. /client returns the caller's address.
func (l *Lab) serveFiles() {
	routes := http.NewServeMux()
	routes.Handle("/", http.FileServer(http.Dir(l.Dir+"/www")))
	routes.HandleFunc("/client", func(w http.ResponseWriter, r *http.Request) { _, _ = fmt.Fprint(w, r.RemoteAddr) }) // the client checks it
	listener, err := net.Listen("tcp", Gateway+":80")
	l.Check(err)
	l.Serve(listener, routes)
}

// Serve handles a listener's requests until the test ends.
func (l *Lab) Serve(listener net.Listener, handler http.Handler) {
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	l.test.Cleanup(func() { l.Check(server.Close()) })
}

// PointDNS adds or changes a name of the site's DNS server. No resolver may cache its records.
func (l *Lab) PointDNS(name, address string) { l.records.Store(name, net.ParseIP(address)) }

// ServeDNS starts the site's DNS server, which knows the IPv4 addresses of these names and no others.
func (l *Lab) ServeDNS(addresses map[string]string) {
	for name, address := range addresses {
		l.PointDNS(name, address)
	}
	conn, err := net.ListenPacket("udp", Gateway+":53")
	l.Check(err)
	server := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, request *dns.Msg) {
		question, response := request.Question[0], new(dns.Msg).SetReply(request)
		response.RecursionAvailable = true
		address, known := l.records.Load(strings.TrimSuffix(question.Name, "."))
		switch {
		case !known:
			response.Rcode = dns.RcodeNameError
		case question.Qtype == dns.TypeA:
			response.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: address.(net.IP)}}
		}
		_ = w.WriteMsg(response) // the client would retry
	})}
	go func() { _ = server.ActivateAndServe() }() // it ends with the socket
	l.test.Cleanup(func() { l.Check(conn.Close()) })
}
