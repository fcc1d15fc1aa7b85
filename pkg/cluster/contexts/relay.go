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
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/bulk"
	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Greeting is the line that `nodectl context dial-stdio` prints once it has connected to noded.
const Greeting = "corebox relay"

const (
	openTimeout = 15 * time.Second
	keepalive   = 10 * time.Second
	maxStatus   = 16 << 10
)

// A rejection says that the node and the credentials do not accept each other.
type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

// IsRevoked reports whether a node has said that the user's certificate was revoked.
func IsRevoked(err error) bool {
	return errors.As(err, new(rejection)) && errors.Is(err, errcode.Revoked)
}

// A relay is the client of pkg/cluster/relay, which describes the protocol.
type relay struct {
	Endpoints []string `json:"endpoints"`
	Connected bool     `json:"connected"`

	address string
	nodeID  string // of the node that runs it
	carrier net.Conn
	streams *http.ClientConn
}

func openRelay(ctx context.Context, a address, access local.Access, terminal *os.File) (*relay, error) {
	carrier, secured, err := a.connect(ctx, nodeTLS(access, ""), terminal)
	if err != nil {
		return nil, a.explainLogin(err)
	}
	r := &relay{address: a.String(), carrier: carrier}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	keep := context.AfterFunc(ctx, r.close)
	err = r.handshake(ctx, secured)
	if !keep() {
		err = fmt.Errorf("noded does not respond: %w", ctx.Err())
	}
	if err != nil {
		r.close()
		return nil, err
	}
	r.nodeID = secured.ConnectionState().PeerCertificates[0].Subject.SerialNumber
	return r, nil
}

// connect returns a connection to noded, and the TLS on top of it.
func (a address) connect(ctx context.Context, config *tls.Config, terminal *os.File) (net.Conn, *tls.Conn, error) {
	if !a.isSSH {
		carrier, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, "tcp", a.String())
		return carrier, tls.Client(carrier, config), err
	}
	carrier, err := a.Stream(terminal, Greeting, "nodectl", "context", "dial-stdio")
	if err != nil {
		return nil, nil, err
	}
	secured := tls.Client(carrier, config)
	// Its first message travels with the login. It ends with the carrier, and the first use of secured has its error.
	go func() { _ = secured.HandshakeContext(context.WithoutCancel(ctx)) }()
	return carrier, secured, carrier.Await(ctx)
}

// explainLogin knows the exit codes for an unknown verb, a refused login and a missing program.
func (a address) explainLogin(err error) error {
	exit, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case exited && exit.ExitCode() == 2:
		return fmt.Errorf("%w; %w", err, version.ErrTooOld)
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
	upgraded, status, err := upgrade(conn)
	if err != nil {
		return err
	}
	transport := &http.Transport{
		Protocols: new(http.Protocols), DisableCompression: true,
		HTTP2:       &http.HTTP2Config{SendPingTimeout: keepalive, PingTimeout: 3 * keepalive, MaxReadFrameSize: bulk.MaxPiece},
		DialContext: func(context.Context, string, string) (net.Conn, error) { return upgraded, nil },
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	r.streams, err = transport.NewClientConn(ctx, "http", "relay:80")
	if err != nil {
		return err
	}
	if err := json.Unmarshal(status, r); err != nil {
		return fmt.Errorf("cannot read the relay's response: %w", err)
	}
	for _, endpoint := range r.Endpoints {
		if !strings.HasPrefix(endpoint, "https://") { // a watcher must not see or forge the store's traffic
			return fmt.Errorf("the node names the endpoint %.80q, which has no TLS", endpoint)
		}
	}
	return nil
}

// upgrade also returns the relay's status.
func upgrade(conn net.Conn) (upgraded net.Conn, status []byte, err error) {
	if _, err := io.WriteString(conn, "GET /v1/relay HTTP/1.1\r\nHost: relay\r\nConnection: Upgrade\r\nUpgrade: corebox-relay\r\n\r\n"); err != nil {
		return nil, nil, err
	}
	// The buffer can be dropped afterwards, since the server waits for HTTP/2's preface.
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxStatus)), nil)
	if err != nil {
		return nil, nil, err
	}
	switch response.StatusCode {
	case http.StatusSwitchingProtocols:
		status = []byte(response.Header.Get("Corebox-Relay-Status"))
		if len(status) == 0 {
			return nil, nil, version.ErrTooOld
		}
		return struct{ net.Conn }{conn}, status, nil // net/http must not see the TLS
	case http.StatusNotFound:
		return nil, nil, version.ErrTooOld
	case http.StatusForbidden:
		return nil, nil, rejection{reasonOf(response)}
	}
	return nil, nil, reasonOf(response)
}

func reasonOf(response *http.Response) error {
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 300)) // as much as there is
	isControl := func(r rune) bool { return r < ' ' }
	text := string(bytes.Join(bytes.FieldsFunc(reason, isControl), []byte(" ")))
	return errcode.Code(response.Header.Get(errcode.Header)).Received(cmp.Or(text, response.Status))
}

// close may be called on nil, and repeatedly.
func (r *relay) close() {
	if r != nil {
		_ = r.carrier.Close() // its users have had their responses
	}
}
