// Package callertest makes every kind of client certificate that can arrive at a node, so that
// tests of access try them all.
package callertest

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The name and the ID in all certificates, unless they are revoked.
const (
	Name = "n1"
	ID   = "id-of-n1"
)

// A Cluster has a CA, one previous CA that it still trusts, and one that it has retired.
type Cluster struct {
	Trust registry.Trust

	t                          testing.TB
	current, previous, retired *pki.CA
}

const revokedID = "revoked"

// New returns a cluster.
func New(t testing.TB) *Cluster {
	c := &Cluster{t: t}
	c.retired = c.newCA(nil)
	c.previous = c.newCA(c.retired)
	c.current = c.newCA(c.previous)
	c.Trust = registry.Trust{CAs: pki.Encode(c.current.Cert, c.previous.Cert), Revoked: map[string]time.Time{revokedID: {}}}
	return c
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *Cluster) newCA(previous *pki.CA) *pki.CA {
	ca, err := pki.NewCA(previous)
	c.check(err)
	return ca
}

func (c *Cluster) issue(ca *pki.CA, name, id string, role layout.Role, at time.Time) *tls.Certificate {
	return c.sign(ca, pki.Subject{Name: name, Role: role, ID: id, Host: name, Address: netip.MustParseAddr("127.0.0.1")}, at)
}

// IssueForGroups returns a valid certificate that names groups, separated by commas.
func (c *Cluster) IssueForGroups(role layout.Role, groups string) *tls.Certificate {
	return c.sign(c.current, pki.Subject{Name: Name, Role: role, ID: ID, Groups: groups}, time.Now())
}

func (c *Cluster) sign(ca *pki.CA, subject pki.Subject, at time.Time) *tls.Certificate {
	text, err := ca.IssuePair(subject, at, time.Hour)
	c.check(err)
	pair, err := tls.X509KeyPair([]byte(text), []byte(text))
	c.check(err)
	return &pair
}

// Issue returns a valid certificate, which is also a server's for loopback.
func (c *Cluster) Issue(name, id string, role layout.Role) *tls.Certificate {
	return c.issue(c.current, name, id, role, time.Now())
}

// A Caller is a client.
type Caller struct {
	Certificate *tls.Certificate
	Allowed     bool
}

// Callers returns all kinds of clients by their description. Those with a valid certificate for
// the role are Allowed.
func (c *Cluster) Callers(role layout.Role) map[string]Caller {
	now := time.Now()
	callers := map[string]Caller{
		"no certificate": {Certificate: &tls.Certificate{}},
		"no role":        {Certificate: c.Issue(Name, ID, "")},
		"previous CA":    {Certificate: c.issue(c.previous, Name, ID, role, now), Allowed: true},
		"retired CA":     {Certificate: c.issue(c.retired, Name, ID, role, now)},
		"foreign CA":     {Certificate: c.issue(c.newCA(nil), Name, ID, role, now)},
		"revoked":        {Certificate: c.Issue(Name, revokedID, role)},
		"expired":        {Certificate: c.issue(c.current, Name, ID, role, now.Add(-2*time.Hour))},
		"not yet valid":  {Certificate: c.issue(c.current, Name, ID, role, now.Add(2*time.Hour))},
	}
	for _, other := range []layout.Role{layout.Operator, layout.Node, layout.Application, layout.Reader, layout.Replica, layout.Engine, layout.Kubernetes} {
		callers["role "+string(other)] = Caller{Certificate: c.Issue(Name, ID, other), Allowed: other == role}
	}
	return callers
}

// Chain returns a certificate as a TLS server sees it.
func (c *Cluster) Chain(pair *tls.Certificate) (chain []*x509.Certificate) {
	for _, der := range pair.Certificate {
		cert, err := x509.ParseCertificate(der)
		c.check(err)
		chain = append(chain, cert)
	}
	return chain
}

// ClientTLS presents a certificate, and trusts the servers of the cluster.
func (c *Cluster) ClientTLS(pair *tls.Certificate) *tls.Config {
	return &tls.Config{
		RootCAs:              pki.Pool(pki.Certificates(c.Trust.CAs)),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil },
	}
}
