package enroll

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/hmac"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/token"
)

// DialTimeout is how long a peer has to accept a connection.
const DialTimeout = 4 * time.Second

const maxGrant = 4 << 20

// A Client asks for a grant. It has either a Token or the CAs that it trusts.
type Client struct {
	Key   *ecdsa.PrivateKey
	Next  *ecdsa.PrivateKey // offered in place of Key; may be nil
	Token *token.Token
	CAs   []*x509.Certificate
	Now   func() time.Time
}

// Ask tries the peers, each a HOST:PORT, until one grants the request. The error wraps an
// *authority.Refusal if any peer refused.
func (c Client) Ask(ctx context.Context, peers []string, r authority.Request) (authority.Grant, error) {
	var refused error
	var failures []string
	for _, peer := range peers {
		grant, err := c.ask(ctx, peer, r)
		var refusal *authority.Refusal
		switch {
		case err == nil:
			return grant, nil
		case errors.As(err, &refusal):
			refused = err
			if refusal.Kind != authority.Denied { // another peer may have a better clock
				return grant, err
			}
		default:
			failures = append(failures, fmt.Sprintf("%s: %v", peer, err))
		}
	}
	if refused != nil {
		return authority.Grant{}, refused
	}
	if len(failures) == 0 {
		return authority.Grant{}, errors.New("there is no other replica")
	}
	return authority.Grant{}, errors.New(strings.Join(failures, "; "))
}

// connect returns a connection that lasts until ctx ends.
func (c Client) connect(ctx context.Context, peer string, verify func(tls.ConnectionState) error) (*tls.Conn, error) {
	own, err := pki.SelfSigned(c.Key)
	if err != nil {
		return nil, err
	}
	plain, err := (&net.Dialer{Timeout: DialTimeout}).DialContext(ctx, "tcp", peer)
	if failed, isOfDial := errors.AsType[*net.OpError](err); isOfDial {
		return nil, failed.Err // without the address again
	} else if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = plain.Close() }) // the peer has responded, or never will
	conn := tls.Client(plain, &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{own}, InsecureSkipVerify: true, VerifyConnection: verify,
	})
	return conn, conn.HandshakeContext(ctx)
}

func (c Client) ask(ctx context.Context, peer string, r authority.Request) (authority.Grant, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*decideTime)
	defer cancel()
	conn, err := c.connect(ctx, peer, func(state tls.ConnectionState) error { return c.verify(peer, state.PeerCertificates) })
	if err != nil {
		return authority.Grant{}, err
	}
	state := conn.ConnectionState()
	bound, err := binding(&state)
	if err != nil {
		return authority.Grant{}, err
	}
	r.Time = c.Now()
	if c.Token != nil {
		r.Token, r.Proof = c.Token.ID(), c.Token.Key().Prove(authority.NodeSide, bound)
	}
	if c.Next != nil {
		r.Next, err = authority.Offer(c.Next, bound)
		if err != nil {
			return authority.Grant{}, err
		}
	}
	grant, err := exchange[authority.Grant](ctx, conn, "https://"+peer+path, r)
	if err != nil {
		return grant, err
	}
	if c.Token != nil && !hmac.Equal(grant.Proof, c.Token.Key().Prove(authority.ClusterSide, bound)) {
		return authority.Grant{}, &authority.Refusal{Kind: authority.Denied, Reason: peer + " does not know the token"}
	}
	return grant, nil
}

// Remind tells the first peer that believes it what this node knows, and reports whether the
// store had forgotten any of that. It does not verify the peer, whose CA may be one that the node
// knows to be retired: the trust is no secret, and nothing depends on the response.
func (c Client) Remind(ctx context.Context, peers []string, known registry.Trust) bool {
	for _, peer := range peers {
		forgotten, err := c.remind(ctx, peer, known)
		if err == nil {
			return forgotten
		}
	}
	return false
}

func (c Client) remind(ctx context.Context, peer string, known registry.Trust) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*decideTime)
	defer cancel()
	conn, err := c.connect(ctx, peer, nil)
	if err != nil {
		return false, err
	}
	reply, err := exchange[reminded](ctx, conn, "https://"+peer+remindPath, known)
	return reply.Forgotten, err
}

// verify ignores the time: the request compares the clocks, and says so.
func (c Client) verify(peer string, chain []*x509.Certificate) error {
	roots := c.CAs
	if c.Token != nil {
		if c.Token.Founds() {
			return nil // only the proof can tell
		}
		for _, cert := range chain {
			if c.Token.Names(cert) {
				roots = []*x509.Certificate{cert}
			}
		}
	}
	leaf := chain[0]
	_, err := leaf.Verify(x509.VerifyOptions{Roots: pki.Pool(roots), Intermediates: pki.Pool(chain[1:]), CurrentTime: leaf.NotBefore})
	if err == nil && pki.HasRole(leaf, layout.Replica) {
		return nil
	}
	reason := peer + " has a foreign CA: it is not a replica of this cluster, or the cluster was restored from " +
		"before a CA rotation; in that case run 'sudo nodectl join TOKEN' on this node"
	if c.Token != nil {
		reason = peer + " has a foreign CA: the token is another cluster's, or older than the last CA rotation"
	}
	return &authority.Refusal{Kind: authority.Denied, Reason: reason}
}

func exchange[Reply, Request any](ctx context.Context, conn net.Conn, url string, r Request) (reply Reply, err error) {
	body, err := json.Marshal(r)
	if err != nil {
		return reply, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return reply, err
	}
	if err := request.Write(conn); err != nil {
		return reply, err
	}
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxGrant)), request)
	if err != nil {
		return reply, err
	}
	body, err = io.ReadAll(response.Body)
	if err := errors.Join(err, response.Body.Close()); err != nil {
		return reply, err
	}
	refusal := &authority.Refusal{}
	switch {
	case response.StatusCode == http.StatusOK:
		err = json.Unmarshal(body, &reply)
		return reply, err
	case response.StatusCode == http.StatusForbidden && json.Unmarshal(body, refusal) == nil:
		return reply, refusal
	}
	return reply, fmt.Errorf("%.300s", bytes.TrimSpace(body))
}
