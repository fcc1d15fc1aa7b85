package contexts

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
)

// Greeting is the line that `nodectl context dial-stdio` prints once it has connected to noded.
const Greeting = "corebox relay"

const (
	openTimeout = 15 * time.Second
	keepalive   = 10 * time.Second
)

var errNoRelay = errors.New("the node has no relay: it needs a later corebox than 0.5.0; until then, use credentials without an address")

// A rejection says that the node and the credentials do not accept each other.
type rejection struct{ error }

// IsRevoked reports whether a node has said that the user's certificate was revoked. Nodes say that only in words.
func IsRevoked(err error) bool {
	_, rejected := errors.AsType[rejection](err)
	return rejected && strings.Contains(err.Error(), " was revoked")
}

// unreachable says that the relay works, but could not connect to a node.
type unreachable struct{ error }

func (u unreachable) Unwrap() error { return u.error }

// A relay is the client of pkg/cluster/internal/relay, which describes the protocol.
type relay struct {
	Endpoints []string `json:"endpoints"`
	Connected bool     `json:"connected"`

	address string
	carrier net.Conn
	streams *http.ClientConn
}

func openRelay(ctx context.Context, a address, access local.Access, terminal *os.File) (_ *relay, err error) {
	r := &relay{address: a.String()}
	if a.isSSH {
		r.carrier, err = a.Stream(ctx, terminal, Greeting, "nodectl", "context", "dial-stdio")
	} else {
		r.carrier, err = (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, "tcp", a.String())
	}
	if err != nil {
		return nil, a.explainLogin(err)
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	keep := context.AfterFunc(ctx, r.close)
	err = r.handshake(ctx, tls.Client(r.carrier, nodeTLS(access, "")))
	if !keep() {
		err = fmt.Errorf("noded does not respond: %w", ctx.Err())
	}
	if err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

// explainLogin knows the exit codes for an unknown verb, a refused login and a missing program.
func (a address) explainLogin(err error) error {
	exit, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case exited && exit.ExitCode() == 2:
		return fmt.Errorf("%w; %w", err, errNoRelay)
	case exited && exit.ExitCode() == 255 && cmp.Or(a.User, "root") == "root" && strings.Contains(err.Error(), "Permission denied"):
		a.User = "core"
		return fmt.Errorf("%w; a node's default user is core, so try %s", err, a)
	case exited && exit.ExitCode() == 127:
		return fmt.Errorf("the host does not run corebox: %w", err)
	}
	return err
}

// nodeTLS accepts the cluster's node with an ID or, if that is empty, any of them.
func nodeTLS(access local.Access, id string) *tls.Config {
	config := access.TLS()
	config.VerifyConnection = func(state tls.ConnectionState) error {
		roots, err := access.Roots()
		if err != nil {
			return err
		}
		leaf := state.PeerCertificates[0]
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: pki.Pool(state.PeerCertificates[1:])}); err != nil {
			return rejection{fmt.Errorf("cannot verify the node, which may be in another cluster: %w", err)}
		}
		isMeant := id == "" || leaf.Subject.SerialNumber == id
		if !isMeant || !pki.HasRole(leaf, layout.Node) {
			return fmt.Errorf("%s has responded, which is not the node", leaf.Subject.CommonName)
		}
		return nil
	}
	return config
}

func (r *relay) handshake(ctx context.Context, conn net.Conn) error {
	upgraded, err := upgrade(conn)
	if err != nil {
		return err
	}
	transport := &http.Transport{
		Protocols: new(http.Protocols), DisableCompression: true,
		HTTP2:       &http.HTTP2Config{SendPingTimeout: keepalive, PingTimeout: 3 * keepalive},
		DialContext: func(context.Context, string, string) (net.Conn, error) { return upgraded, nil },
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	r.streams, err = transport.NewClientConn(ctx, "http", "relay:80")
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://relay/", nil)
	if err != nil {
		return err
	}
	response, err := r.streams.RoundTrip(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if err := json.NewDecoder(io.LimitReader(response.Body, 16<<10)).Decode(r); err != nil {
		return fmt.Errorf("cannot read the relay's response: %w", err)
	}
	for _, endpoint := range r.Endpoints {
		if !strings.HasPrefix(endpoint, "https://") { // a watcher must not see or forge the store's traffic
			return fmt.Errorf("the node names the endpoint %.80q, which has no TLS", endpoint)
		}
	}
	return nil
}

func upgrade(conn net.Conn) (net.Conn, error) {
	if _, err := io.WriteString(conn, "GET /v1/relay HTTP/1.1\r\nHost: relay\r\nConnection: Upgrade\r\nUpgrade: corebox-relay\r\n\r\n"); err != nil {
		return nil, err
	}
	// The buffer can be dropped afterwards, since the server waits for HTTP/2's preface.
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, 16<<10)), nil)
	if err != nil {
		return nil, err
	}
	switch response.StatusCode {
	case http.StatusSwitchingProtocols:
		return struct{ net.Conn }{conn}, nil // net/http must not see the TLS
	case http.StatusNotFound:
		return nil, errNoRelay
	case http.StatusForbidden:
		return nil, rejection{reasonOf(response)}
	}
	return nil, reasonOf(response)
}

func reasonOf(response *http.Response) error {
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 300)) // as much as there is
	isControl := func(r rune) bool { return r < ' ' }
	return errors.New(string(bytes.Join(bytes.FieldsFunc(reason, isControl), []byte(" "))))
}

// close may be called on nil, and repeatedly.
func (r *relay) close() {
	if r != nil {
		_ = r.carrier.Close() // its users have had their responses
	}
}

// dial returns a connection to a port of a node. ctx limits only this call.
func (r *relay) dial(ctx context.Context, address string) (net.Conn, error) {
	open, cancel := context.WithCancel(context.Background())
	defer context.AfterFunc(ctx, cancel)()
	near, far := net.Pipe() // which gives the stream deadlines
	context.AfterFunc(open, func() { _ = far.Close() })
	// net/http closes the request's body when the node is done, perhaps before its last bytes were read.
	body, sent := io.Pipe()
	go func() {
		_, _ = io.Copy(sent, far)       // either way, the request ends
		_, _ = io.Copy(io.Discard, far) // so that a write does not block
		_ = sent.Close()
	}()
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Scheme: "http", Host: address}, Header: http.Header{}, Body: body}
	response, err := r.streams.RoundTrip(request.WithContext(open))
	if err != nil {
		cancel()
		return nil, fmt.Errorf("cannot reach %s through %s: %w", address, r.address, cmp.Or(ctx.Err(), err))
	}
	context.AfterFunc(open, func() { _ = response.Body.Close() })
	if response.StatusCode != http.StatusOK {
		defer cancel()
		reason := reasonOf(response)
		if response.StatusCode == http.StatusServiceUnavailable {
			reason = syscall.ECONNREFUSED
		}
		return nil, unreachable{fmt.Errorf("cannot reach %s through %s: %w", address, r.address, reason)}
	}
	go func() {
		defer cancel()
		_, _ = io.Copy(far, response.Body) // TLS tells a broken stream from a complete one
	}()
	return near, nil
}
