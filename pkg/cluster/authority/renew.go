package authority

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
)

// keepRenewable is how long after their expiry the credentials of a context can still be renewed.
const keepRenewable = 2 * 366 * 24 * time.Hour

// isForgotten reports whether the record may be deleted.
func (c Credential) isForgotten(now time.Time) bool {
	if c.Renewal > 0 {
		return now.Sub(c.Expires) > keepRenewable
	}
	return now.Sub(c.Expires) > keepExpired
}

// Renew returns a new certificate for the key of an earlier one, which is PEM, unless that was
// revoked. The name and the rights come from the store's record. The ID stays the same, so one
// revocation ends both certificates. The bundle has no key.
func (a Authority) Renew(ctx context.Context, certificate string) (b local.Bundle, err error) {
	chain := pki.Certificates(certificate)
	if len(chain) == 0 {
		return b, errors.New("expected a certificate in PEM")
	}
	old := chain[0]
	key, isECDSA := old.PublicKey.(*ecdsa.PublicKey)
	if !isECDSA {
		return b, errors.New("expected a certificate for an ECDSA key")
	}
	id, err := pki.KeyID(key)
	if err != nil {
		return b, err
	}
	now := a.Now()
	var record Credential
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		all, err := a.Credentials(ctx)
		if err != nil {
			return err
		}
		record = lists.First(all, func(c Credential) bool { return c.ID == id })
		if record.ID == "" || s.revokes(id) { // a restore brings the record back
			return fmt.Errorf("the credentials of %.64q were revoked, or are not this cluster's", old.Subject.CommonName)
		}
		record.CA = pki.Fingerprint(s.ca.Cert)
		record.Renewal = cmp.Or(record.Renewal, min(old.NotAfter.Sub(old.NotBefore)-pki.MaxSkew, MaxCredentialTTL))
		if expires := now.Add(record.Renewal).UTC().Truncate(time.Second); expires.After(record.Expires) {
			record.Expires = expires
		}
		c.add(credentialKeys.At(id).Put(record))
		return nil
	})
	if err != nil {
		return b, err
	}
	b.CAs, b.Endpoints = s.trust.CAs, local.State{Settings: s.settings}.Endpoints()
	b.Cert, err = s.ca.Issue(pki.Subject{Name: record.Name, Role: record.Role, ID: id, Groups: record.Groups}, key, now, record.Renewal)
	return b, err
}
