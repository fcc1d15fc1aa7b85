package caller

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestVerify(t *testing.T) {
	c := callertest.New(t)
	for _, role := range []layout.Role{layout.Operator, layout.Node} {
		for name, client := range c.Callers(role) {
			err := Verify(c.Chain(client.Certificate), role, c.Trust, time.Now())
			if (err == nil) != client.Allowed {
				t.Errorf("%s, where the role %s is needed: %v", name, role, err)
			}
		}
	}
}

func TestACertificateForServersOnlyIsRefused(t *testing.T) {
	c := callertest.New(t)
	operator := c.Chain(c.Issue(callertest.Name, callertest.ID, layout.Operator))[0]
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	verify := func(usage x509.ExtKeyUsage) error {
		template := &x509.Certificate{Subject: operator.Subject, NotAfter: operator.NotAfter, ExtKeyUsage: []x509.ExtKeyUsage{usage}}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
		require.NoError(t, err)
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		return Verify([]*x509.Certificate{cert}, layout.Operator, registry.Trust{CAs: pki.Encode(cert)}, time.Now())
	}
	require.NoError(t, verify(x509.ExtKeyUsageClientAuth))
	require.ErrorContains(t, verify(x509.ExtKeyUsageServerAuth), "key usage")
}
