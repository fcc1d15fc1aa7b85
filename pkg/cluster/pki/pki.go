// Package pki makes the keys and certificates of a cluster. It does no I/O and has no clock.
package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// MaxSkew is how far the clocks of two nodes may differ.
const MaxSkew = 5 * time.Minute

// ReplicaName is the common name of every replica's kvd. No node or user can have it.
const ReplicaName = "corebox:replica"

// NewKey returns a P-256 key.
func NewKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// EncodeKey returns a key as PEM.
func EncodeKey(key *ecdsa.PrivateKey) (string, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), err
}

// ParseKey reads the first block of text, which EncodeKey made.
func ParseKey(text string) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil, errors.New("no PEM key")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if ec, ok := key.(*ecdsa.PrivateKey); ok {
		return ec, nil
	}
	return nil, errors.Join(errors.New("no ECDSA key"), err)
}

// KeyID identifies the holder of a key.
func KeyID(key *ecdsa.PublicKey) (string, error) {
	der, err := x509.MarshalPKIXPublicKey(key)
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:16]), err
}

// Fingerprint is the SHA-256 of a certificate, in hexadecimal.
func Fingerprint(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.Raw)
	return hex.EncodeToString(sum[:])
}

// Certificates returns the certificates in PEM text, and skips everything else.
func Certificates(text string) (all []*x509.Certificate) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, cert)
		}
	}
	return all
}

// Encode returns certificates as PEM.
func Encode(certs ...*x509.Certificate) string {
	var text []byte
	for _, cert := range certs {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})...)
	}
	return string(text)
}

// Pool returns certificates as a pool.
func Pool(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return pool
}

// HasRole reports whether a certificate has one of the roles.
func HasRole(cert *x509.Certificate, roles ...layout.Role) bool {
	return slices.ContainsFunc(roles, func(r layout.Role) bool { return slices.Contains(cert.Subject.Organization, string(r)) })
}

// A CA signs certificates.
type CA struct {
	Cert *x509.Certificate
	key  *ecdsa.PrivateKey
	// cross holds this CA signed by its predecessor, that one signed by its own, and so on. With
	// them, whoever still trusts only an earlier CA accepts what this one signs.
	cross []*x509.Certificate
}

// maxCross is how many rotations a node may miss.
const maxCross = 8

// NewCA returns a CA, which succeeds previous unless that is nil. It does not expire (RFC 5280,
// section 4.1.2.5): rotation replaces it.
func NewCA(previous *CA) (*CA, error) {
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	id, err := KeyID(&key.PublicKey)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "corebox CA " + id[:12]},
		NotBefore: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	ca := &CA{key: key}
	ca.Cert, err = sign(template, template, &key.PublicKey, key)
	if err != nil || previous == nil {
		return ca, err
	}
	cross, err := sign(template, previous.Cert, &key.PublicKey, previous.key)
	ca.cross = append([]*x509.Certificate{cross}, previous.cross[:min(len(previous.cross), maxCross-1)]...)
	return ca, err
}

func sign(template, parent *x509.Certificate, public *ecdsa.PublicKey, signer *ecdsa.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, signer)
	if err != nil {
		return nil, fmt.Errorf("cannot sign a certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// Encode returns the CA with its key, as PEM.
func (ca *CA) Encode() (string, error) {
	key, err := EncodeKey(ca.key)
	return key + Encode(ca.Cert) + Encode(ca.cross...), err
}

// ParseCA reads what Encode returned.
func ParseCA(text string) (*CA, error) {
	key, err := ParseKey(text)
	if err != nil {
		return nil, fmt.Errorf("cannot read the CA: %w", err)
	}
	certs := Certificates(text)
	if len(certs) == 0 || !key.PublicKey.Equal(certs[0].PublicKey) {
		return nil, errors.New("cannot read the CA: no certificate for the key")
	}
	return &CA{Cert: certs[0], key: key, cross: certs[1:]}, nil
}

// A Subject is whom a certificate names.
type Subject struct {
	Name string
	Role layout.Role // or several, joined by "+"
	ID   string      // what a revocation names; all certificates of a node have the same
	// Groups are those of a layout.Deployer, separated by commas. They become organizational units (OU).
	Groups string
	// With a Host and an Address, the certificate is also a server's, for these and for loopback.
	Host    string
	Address netip.Addr
}

// Issue returns a certificate with its chain, as PEM.
func (ca *CA) Issue(s Subject, key *ecdsa.PublicKey, now time.Time, lifetime time.Duration) (string, error) {
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: s.Name, Organization: strings.Split(string(s.Role), "+"), SerialNumber: s.ID},
		NotBefore: now.Add(-MaxSkew), NotAfter: now.Add(lifetime), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if s.Groups != "" {
		template.Subject.OrganizationalUnit = strings.Split(s.Groups, ",")
	}
	if s.Address.IsValid() {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
		template.IPAddresses = []net.IP{s.Address.AsSlice(), net.IPv4(127, 0, 0, 1), net.IPv6loopback}
		template.DNSNames = []string{s.Host, s.Host + ".node.corebox", "localhost"}
	}
	cert, err := sign(template, ca.Cert, key, ca.key)
	if err != nil {
		return "", err
	}
	return Encode(cert) + Encode(ca.cross...), nil
}

// IssuePair is Issue for a new key, which comes first in the text.
func (ca *CA) IssuePair(s Subject, now time.Time, lifetime time.Duration) (string, error) {
	key, err := NewKey()
	if err != nil {
		return "", err
	}
	cert, err := ca.Issue(s, &key.PublicKey, now, lifetime)
	if err != nil {
		return "", err
	}
	text, err := EncodeKey(key)
	return text + cert, err
}

// SelfSigned wraps a key so that TLS can prove its possession.
func SelfSigned(key *ecdsa.PrivateKey) (tls.Certificate, error) {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "corebox node"}}
	cert, err := sign(template, template, &key.PublicKey, key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: key}, nil
}
