package pki

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
)

// A Purpose keeps a signature for one use from counting for another.
type Purpose string

// The purposes.
const (
	TrustPurpose   Purpose = "corebox trust"
	NextKeyPurpose Purpose = "corebox next key"
)

func (p Purpose) digest(data []byte) []byte {
	sum := sha256.Sum256(append([]byte(p+"\x00"), data...))
	return sum[:]
}

// Sign returns a signature of data.
func (p Purpose) Sign(key *ecdsa.PrivateKey, data []byte) ([]byte, error) {
	return ecdsa.SignASN1(rand.Reader, key, p.digest(data))
}

// Verify reports whether Sign made a signature.
func (p Purpose) Verify(key *ecdsa.PublicKey, data, signature []byte) bool {
	return ecdsa.VerifyASN1(key, p.digest(data), signature)
}

// Sign returns the CA's signature of data.
func (ca *CA) Sign(p Purpose, data []byte) ([]byte, error) { return p.Sign(ca.key, data) }

// Cross returns the CA as its predecessor signed it, that one as its own signed it, and so on.
// The caller must not modify the list.
func (ca *CA) Cross() []*x509.Certificate { return ca.cross }
