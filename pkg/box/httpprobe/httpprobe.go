// Package httpprobe has the requests that corebox itself sends to a site. It finds out whether a container's port speaks plain
// HTTP and with which status, and recognises the lines that those requests leave in a log.
// On the nodes, noded, the helper process and the updater call it. On the workstation, package run does.
package httpprobe

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	// Brief is the patience for a connection, and for a response whose status does not matter.
	Brief = 2 * time.Second
	// Patient is how long a visitor is taken to wait for a page. It is longer than the proxy waits for a container.
	Patient = 30 * time.Second
)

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

// A Response is what a container has sent.
type Response struct {
	Result Result
	Status project.Status
}

// Check requests the page of a route, as the proxy would. It waits for the status until its patience or ctx ends.
func Check(ctx context.Context, address netip.AddrPort, route project.Route, patience time.Duration) Response {
	request := "GET " + Target(route) + " HTTP/1.1\r\n"
	host := cmp.Or(route.Redirect, route.Host) // the service never gets a name that is redirected
	headers := "Host: " + host + "\r\nUser-Agent: " + Mark + "\r\nX-Forwarded-Proto: https\r\nConnection: close\r\n"
	response := get(ctx, address, request+headers, patience)
	mayBeTLS := response.Result.IsWrong() || response.Status == http.StatusBadRequest // many servers for TLS send 400 in plain text
	if mayBeTLS && shakesHands(ctx, address, route.Host) {
		return Response{Result: TLS}
	}
	if response.Result == Closes { // a server that drops this path or client still has to refuse a request without Host (RFC 9112, section 3.2)
		response.Result = get(ctx, address, request, Brief).Result
	}
	return response
}

func get(ctx context.Context, address netip.AddrPort, head string, patience time.Duration) Response {
	conn, err := entrance.Dialer(Brief).DialContext(ctx, "tcp", address.String())
	if err != nil {
		return Response{Result: Unreachable}
	}
	defer func() { _ = conn.Close() }()            // the response counts
	_ = conn.SetDeadline(time.Now().Add(patience)) // it is open
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	_, _ = io.WriteString(conn, head+"\r\n") // then reading fails too
	reader := bufio.NewReader(io.LimitReader(conn, maxResponse))
	start, err := reader.Peek(len("HTTP/"))
	switch text := string(start); {
	case text == "HTTP/":
		return Response{Plausible, readResponse(conn, reader)}
	case !strings.HasPrefix("HTTP/", text): //nolint:gocritic // the text may be cut short
		return Response{Result: Foreign}
	case errors.Is(err, os.ErrDeadlineExceeded):
		return Response{Result: Plausible}
	}
	return Response{Result: Closes}
}

// maxResponse is how many bytes are read of a response.
const maxResponse = 1 << 20

// readResponse passes over interim responses, such as 103 Early Hints. Without a status, it ends at the connection's deadline.
func readResponse(conn net.Conn, reader *bufio.Reader) project.Status {
	for {
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			return project.NoResponse
		}
		if response.StatusCode >= http.StatusOK {
			_ = conn.SetDeadline(time.Now().Add(Brief)) // it is open
			_, _ = io.Copy(io.Discard, reader)          // or the application would log a reset
			return project.Status(response.StatusCode)
		}
	}
}

// Visit requests the page of a route through the proxy at an address. It fails only if it cannot talk to the proxy.
// authorization is the value of that header, or "".
func Visit(ctx context.Context, proxy string, route project.Route, authorization string) (project.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, Patient)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+route.Host+marked(route.Page()), nil)
	if err != nil {
		return project.NoResponse, err
	}
	request.Header.Set("User-Agent", Mark)
	if authorization != "" {
		request.Header.Set("Authorization", authorization)
	}
	config := &tls.Config{ServerName: route.Host, InsecureSkipVerify: true} // the proxy is on this node, and the CA may be private
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", proxy)
	if err != nil {
		return project.NoResponse, err
	}
	defer func() { _ = conn.Close() }() // the response counts
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	request.Close = true
	if err := request.Write(conn); err != nil {
		return project.NoResponse, err
	}
	return readResponse(conn, bufio.NewReader(io.LimitReader(conn, maxResponse))), nil
}

func shakesHands(ctx context.Context, address netip.AddrPort, host string) bool {
	config := &tls.Config{ServerName: host, InsecureSkipVerify: true} // it sends nothing
	conn, err := (&tls.Dialer{NetDialer: entrance.Dialer(Brief), Config: config}).DialContext(ctx, "tcp", address.String())
	if err != nil {
		failure, is := errors.AsType[*net.OpError](err)
		return is && failure.Op == "remote error" // an alert
	}
	_ = conn.Close() // nothing was sent
	return true
}
