// Package dig asks name servers, and writes what they say as BIND's dig and nslookup do.
// It keeps no cache and follows no referral: one question, one server's answer. The
// applets dig and nslookup call it.
package dig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// A Question is what a server is asked, and how.
type Question struct {
	Name             string // fully qualified or not: it is taken as if it were
	Type, Class      uint16
	Recurse          bool
	DNSSEC           bool   // want signatures; turns EDNS on
	CheckingDisabled bool   // want what does not validate, too
	AuthenticData    bool   // want to know whether it has been validated
	EDNS             bool   // RFC 6891
	Size             uint16 // of the largest UDP answer to take; with EDNS only
}

func (q Question) message() *dns.Msg {
	m := new(dns.Msg)
	m.SetQuestion(dns.Fqdn(q.Name), q.Type)
	m.Question[0].Qclass = q.Class
	m.RecursionDesired, m.CheckingDisabled, m.AuthenticatedData = q.Recurse, q.CheckingDisabled, q.AuthenticData
	if q.EDNS || q.DNSSEC {
		m.SetEdns0(q.Size, q.DNSSEC)
	}
	return m
}

// A Server is a name server: its address, and what it was called when it was asked for.
type Server struct {
	Name string
	Addr netip.AddrPort
}

func (s Server) String() string { return fmt.Sprintf("%s#%d", s.Addr.Addr(), s.Addr.Port()) }

// A Client has the servers to ask, in their order, until one answers.
type Client struct {
	Servers []Server
	TCP     bool
	Timeout time.Duration // for each try
	Tries   int           // for each server; with TCP there is only one
}

// An Answer is what a server said, with what dig tells about it.
type Answer struct {
	*dns.Msg
	Server Server
	TCP    bool
	Cut    bool // it did not fit into UDP, and was fetched again with TCP
	Size   int  // in bytes, on the wire
	Asked  time.Time
	Took   time.Duration
}

// Ask returns the first answer, whatever it says: that there is no such name is one, too.
func (c Client) Ask(ctx context.Context, q Question) (*Answer, error) {
	tries := c.Tries
	if c.TCP {
		tries = 1
	}
	err := errors.New("no DNS server is configured")
	for range max(tries, 1) {
		for _, server := range c.Servers {
			var a *Answer
			if a, err = c.exchange(ctx, server, q, c.TCP); err == nil && a.Truncated && !a.TCP {
				a, err = c.exchange(ctx, server, q, true)
				if err == nil {
					a.Cut = true
				}
			}
			if err == nil {
				return a, nil
			}
			err = fmt.Errorf("%s: %w", server, plain(err))
		}
	}
	return nil, err
}

func (c Client) exchange(ctx context.Context, server Server, q Question, tcp bool) (*Answer, error) {
	a := &Answer{Msg: new(dns.Msg), Server: server, TCP: tcp, Asked: time.Now()}
	network := "udp"
	if tcp {
		network = "tcp"
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, network, server.Addr.String())
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	socket.SetDeadline(a.Asked.Add(c.Timeout))
	conn := &dns.Conn{Conn: socket, UDPSize: dns.MaxMsgSize}
	question := q.message()
	if err := conn.WriteMsg(question); err != nil {
		return nil, err
	}
	for {
		var header dns.Header
		packet, err := conn.ReadMsgHeader(&header)
		if err != nil {
			return nil, err
		}
		if header.Id != question.Id {
			continue // late, or forged
		}
		a.Took, a.Size = time.Since(a.Asked), len(packet)
		if err := a.Unpack(packet); err != nil {
			return nil, fmt.Errorf("cannot parse the response: %w", err)
		}
		if !answers(a.Msg, question) {
			return nil, errors.New("the response does not match the query")
		}
		return a, nil
	}
}

// answers lets an answer without a question pass: servers that refuse send it so.
func answers(answer, question *dns.Msg) bool {
	if len(answer.Question) == 0 {
		return answer.Response
	}
	got, want := answer.Question[0], question.Question[0]
	return answer.Response && got.Qtype == want.Qtype && got.Qclass == want.Qclass && strings.EqualFold(got.Name, want.Name)
}

// plain leaves out the addresses and system calls that package net puts before the reason.
func plain(err error) error {
	var call *os.SyscallError
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return errors.New("timed out")
	case errors.As(err, &call):
		return call.Err
	}
	return err
}
