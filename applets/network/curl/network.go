package curl

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"
)

// A network opens connections the way the command line says. One serves all URLs of a
// call, so that they share connections.
type network struct {
	*http.Transport
	tool   *tool
	dialer net.Dialer
	tls    *tls.Config
	lookup map[string]string // "host:port" to an address, from --resolve
	opened int
	secure time.Time // when the last TLS handshake was done
}

func (t *tool) newNetwork() (*network, error) {
	config, err := t.tlsConfig()
	if err != nil {
		return nil, err
	}
	n := &network{tool: t, tls: config, lookup: map[string]string{}}
	n.dialer.Timeout = seconds(t.connectTimeout)
	for _, entry := range t.resolve {
		host, rest, _ := strings.Cut(strings.TrimPrefix(entry, "+"), ":")
		port, addr, ok := strings.Cut(rest, ":")
		if !ok {
			return nil, failf(49, "Couldn't parse CURLOPT_RESOLVE entry '%s'", entry)
		}
		addr, _, _ = strings.Cut(addr, ",")
		n.lookup[strings.ToLower(host)+":"+port] = net.JoinHostPort(strings.Trim(addr, "[]"), port)
	}
	n.Transport = &http.Transport{
		DialContext: n.dialPlain, DialTLSContext: n.dialTLS, TLSClientConfig: config, Proxy: t.chooseProxy,
		DisableCompression: true, ExpectContinueTimeout: time.Second, ForceAttemptHTTP2: !t.http1,
		MaxResponseHeaderBytes: 1 << 20,
	}
	return n, nil
}

func (n *network) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	n.opened++
	if n.tool.unixSocket != "" {
		return n.dialer.DialContext(ctx, "unix", n.tool.unixSocket)
	}
	if known, ok := n.lookup[strings.ToLower(addr)]; ok {
		addr = known
	}
	switch {
	case n.tool.ipv4:
		network = "tcp4"
	case n.tool.ipv6:
		network = "tcp6"
	}
	return n.dialer.DialContext(ctx, network, addr)
}

func (n *network) dialPlain(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := n.dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &recorder{Conn: conn}, nil
}

func (n *network) dialTLS(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := n.dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	config := n.tls.Clone()
	if config.ServerName, _, err = net.SplitHostPort(addr); err != nil {
		return nil, err
	}
	secure := tls.Client(conn, config)
	if n.dialer.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, n.dialer.Timeout)
		defer cancel()
	}
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		if errors.As(err, new(*tls.CertificateVerificationError)) || errors.Is(err, context.DeadlineExceeded) {
			return nil, err
		}
		return nil, failf(35, "TLS connect error: %v", err)
	}
	n.secure = time.Now()
	if secure.ConnectionState().NegotiatedProtocol == "h2" {
		return secure, nil // HTTP/2 has no text that could be recorded
	}
	return &recorder{Conn: secure}, nil
}

func (t *tool) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{InsecureSkipVerify: t.insecure, MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}}
	if t.http1 {
		config.NextProtos = []string{"http/1.1"}
	}
	if t.tls13 {
		config.MinVersion = tls.VersionTLS13
	}
	authorities := cmp.Or(t.cacert, os.Getenv("CURL_CA_BUNDLE"))
	if authorities != "" {
		text, err := os.ReadFile(authorities)
		config.RootCAs = x509.NewCertPool()
		if err != nil || !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, failf(77, "error setting certificate verify locations:  CAfile: %s", authorities)
		}
	}
	if t.cert != "" {
		key := cmp.Or(t.key, t.cert)
		pair, err := tls.LoadX509KeyPair(t.cert, key)
		if err != nil {
			return nil, failf(58, "could not load PEM client certificate from %s: %v", t.cert, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// chooseProxy takes -x, or the environment as curl reads it: http_proxy only in small
// letters, because a CGI server puts a request's Proxy header into HTTP_PROXY.
func (t *tool) chooseProxy(r *http.Request) (*url.URL, error) {
	if t.unixSocket != "" {
		return nil, nil
	}
	proxy, forAll := t.proxy, cmp.Or(os.Getenv("all_proxy"), os.Getenv("ALL_PROXY"))
	if proxy == "" && r.URL.Scheme == "http" {
		proxy = cmp.Or(os.Getenv("http_proxy"), forAll)
	} else if proxy == "" {
		proxy = cmp.Or(os.Getenv("https_proxy"), os.Getenv("HTTPS_PROXY"), forAll)
	}
	not := cmp.Or(t.noProxy, os.Getenv("no_proxy"), os.Getenv("NO_PROXY"))
	if proxy == "" || matchHost(r.URL.Hostname(), not) {
		return nil, nil
	}
	if !strings.Contains(proxy, "://") {
		proxy = "http://" + proxy
	}
	target, err := url.Parse(proxy)
	if err != nil || target.Host == "" {
		return nil, failf(5, "Unsupported proxy syntax in '%s'", proxy)
	}
	return target, nil
}

// matchHost looks a host up in a list such as "example.org,.internal,10.0.0.0/8,*".
func matchHost(host, list string) bool {
	addr, addrErr := netip.ParseAddr(host)
	for _, item := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' }) {
		if prefix, err := netip.ParsePrefix(item); err == nil && addrErr == nil && prefix.Contains(addr) {
			return true
		}
		item = strings.ToLower(strings.TrimPrefix(item, "."))
		if item == "*" || strings.EqualFold(host, item) || strings.HasSuffix(strings.ToLower(host), "."+item) {
			return true
		}
	}
	return false
}
