// Package caller decides whether the client of one of noded's ports has a role. It does no I/O
// and has no clock.
package caller

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Verify returns nil if chain, as TLS received it, is a current client certificate of the cluster
// with the role. The error is meant for the client.
func Verify(chain []*x509.Certificate, role layout.Role, trust registry.Trust, now time.Time) error {
	if len(chain) == 0 {
		return errors.New("permission denied: a client certificate is required")
	}
	leaf := chain[0]
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots: pki.Pool(pki.Certificates(trust.CAs)), Intermediates: pki.Pool(chain[1:]),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, CurrentTime: now,
	})
	if err != nil {
		return fmt.Errorf("permission denied: %w", err)
	}
	if _, revoked := trust.Revoked[leaf.Subject.SerialNumber]; revoked {
		return errcode.Revoked.Mark(fmt.Errorf("permission denied: the certificate of %s was revoked", leaf.Subject.CommonName))
	}
	if !pki.HasRole(leaf, role) {
		return fmt.Errorf("permission denied: this needs the role %s, and %s has %v", role, leaf.Subject.CommonName, leaf.Subject.Organization)
	}
	return nil
}
