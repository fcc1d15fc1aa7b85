package ctl

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kv/policy"
)

func TestOnlyARevocationKeepsTheTextOfTheStore(t *testing.T) {
	refuse := func(name, serial string) error {
		p := &policy.Policy{Admin: "root", Revoked: []string{"1"}}
		_, err := p.Rights(&x509.Certificate{Subject: pkix.Name{CommonName: name, SerialNumber: serial}})
		return err
	}
	const revoked = "permission denied: the certificate of ann was revoked"
	require.EqualError(t, ExplainStore(nil, refuse("ann", "1")), revoked)
	require.ErrorContains(t, ExplainStore(nil, refuse("it was revoked", "2")), "this needs the role operator")
}
