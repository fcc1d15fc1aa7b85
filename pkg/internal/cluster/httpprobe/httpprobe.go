// Package httpprobe finds out whether a port speaks plain HTTP, for a deploy and for the proxy's reports.
// It is no health check: any status will do.
package httpprobe

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"
)

// patience is for each connection.
const patience = 2 * time.Second

// A Result completes the sentence "the service ...".
type Result string

// The results. Plausible includes silence, because an application may take any time to respond.
const (
	Plausible   Result = "may speak HTTP"
	Unreachable Result = "accepts no connection"
	Closes      Result = "closes connections without a response"
	TLS         Result = "speaks TLS"
	Foreign     Result = "speaks another protocol than HTTP"
)

// Advice follows a result that is wrong.
const Advice = "; x-corebox.https has to name a port with plain HTTP"

// IsWrong reports whether the proxy could connect, and would get no page.
func (r Result) IsWrong() bool { return r != Plausible && r != Unreachable }

// Check requests / of a site, as the proxy would.
func Check(ctx context.Context, address netip.AddrPort, host string) Result {
	headers := "Host: " + host + "\r\nUser-Agent: corebox\r\nX-Forwarded-Proto: https\r\nConnection: close\r\n"
	result, isBadRequest := get(ctx, address, headers)
	if (result.IsWrong() || isBadRequest) && shakesHands(ctx, address, host) { // many servers for TLS send 400 in plain text
		return TLS
	}
	if result == Closes { // a server that drops this path or client still has to refuse a request without Host (RFC 9112, section 3.2)
		result, _ = get(ctx, address, "")
	}
	return result
}

func get(ctx context.Context, address netip.AddrPort, headers string) (result Result, isBadRequest bool) {
	conn, err := (&net.Dialer{Timeout: patience}).DialContext(ctx, "tcp", address.String())
	if err != nil {
		return Unreachable, false
	}
	defer func() { _ = conn.Close() }()                              // the response counts
	_ = conn.SetDeadline(time.Now().Add(patience))                   // it is open
	_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\n"+headers+"\r\n") // then reading fails too
	start, err := io.ReadAll(io.LimitReader(conn, int64(len("HTTP/1.1 400"))))
	switch text := string(start); {
	case strings.HasPrefix(text, "HTTP/"):
		_, _ = io.CopyN(io.Discard, conn, 1<<20) // or the application would log a reset
		return Plausible, strings.HasSuffix(text, " 400")
	case !strings.HasPrefix("HTTP/", text): //nolint:gocritic // the text may be cut short
		return Foreign, false
	case errors.Is(err, os.ErrDeadlineExceeded):
		return Plausible, false
	}
	return Closes, false
}

func shakesHands(ctx context.Context, address netip.AddrPort, host string) bool {
	config := &tls.Config{ServerName: host, InsecureSkipVerify: true} // it sends nothing
	conn, err := (&tls.Dialer{NetDialer: &net.Dialer{Timeout: patience}, Config: config}).DialContext(ctx, "tcp", address.String())
	if err != nil {
		failure, is := errors.AsType[*net.OpError](err)
		return is && failure.Op == "remote error" // an alert
	}
	_ = conn.Close() // nothing was sent
	return true
}
