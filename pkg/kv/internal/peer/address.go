package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/hex"
	"net"
	"net/http"
	"strings"
	"time"
)

// HTTP knows no unix sockets. So a member at unix://PATH is asked for a host of this domain,
// whose name is the path in hexadecimal.
const socketDomain = ".socket.invalid"

// address returns the URL for a path of the member at a peer URL.
func address(member, path string) string {
	scheme, rest, _ := strings.Cut(member, "://")
	if socket, ok := strings.CutPrefix(scheme, "unix"); ok { // or unixs, with TLS
		return "http" + socket + "://" + hex.EncodeToString([]byte(rest)) + socketDomain + path
	}
	return strings.TrimSuffix(member, "/") + path
}

// TransportFrom returns the way to all other members. A connection is given up when nobody
// answers for the time of timeout. TCP connections have the source address, if that is not nil.
func TransportFrom(source net.IP, config *tls.Config, timeout time.Duration) *http.Transport {
	dialer := &net.Dialer{Timeout: timeout, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: timeout, Interval: timeout / 3, Count: 3}}
	remote := *dialer
	remote.Control = giveUpAfter(timeout)
	if source != nil {
		remote.LocalAddr = &net.TCPAddr{IP: source}
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address)
		if name, ok := strings.CutSuffix(host, socketDomain); ok {
			path, err := hex.DecodeString(name)
			if err != nil {
				return nil, err
			}
			return dialer.DialContext(ctx, "unix", string(path))
		}
		return remote.DialContext(ctx, network, address)
	}
	// A member that is short of CPU time must not be made to start its handshakes over: they are
	// what it has the least time for. The kernel notices one that is gone.
	transport := &http.Transport{DialContext: dial, TLSHandshakeTimeout: time.Minute, ResponseHeaderTimeout: time.Minute, IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: 64}
	if config != nil {
		transport.TLSClientConfig = config.Clone()
		transport.TLSClientConfig.NextProtos = []string{"http/1.1"} // streams leave HTTP, which version 2 does not know
		transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			ctx, cancel := context.WithTimeout(ctx, transport.TLSHandshakeTimeout)
			defer cancel()
			host, _, _ := net.SplitHostPort(address)
			return handshake(ctx, conn, transport.TLSClientConfig, host)
		}
	}
	return transport
}

// handshake starts TLS with a host. Unlike crypto/tls, it tells VerifyConnection the server's
// name also if that is an IP address.
func handshake(ctx context.Context, conn net.Conn, shared *tls.Config, host string) (net.Conn, error) {
	config := shared.Clone()
	config.ServerName = cmp.Or(config.ServerName, host)
	if shared.VerifyConnection != nil {
		config.VerifyConnection = func(state tls.ConnectionState) error {
			state.ServerName = config.ServerName
			return shared.VerifyConnection(state)
		}
	}
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}
