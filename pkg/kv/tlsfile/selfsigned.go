package tlsfile

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// SelfSigned makes a certificate for hosts in dir, which is good for a time, unless there is
// one that will be good for a tenth of it. Call it every day.
func SelfSigned(dir string, hosts []string, good time.Duration, now time.Time) (Config, error) {
	c := Config{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem"), SelfSigned: true}
	if lasts(c.Cert, c.Key, now.Add(good/10)) {
		return c, nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return c, err
	}
	cert, key, err := generate(hosts, good, now)
	if err == nil {
		// The key first: while they do not fit, what reads them goes on with the old ones.
		err = atomicfile.Write(c.Key, key, 0o600)
	}
	if err == nil {
		err = atomicfile.Write(c.Cert, cert, 0o644)
	}
	if err != nil {
		return c, fmt.Errorf("cannot generate a certificate: %w", err)
	}
	return c, nil
}

func lasts(cert, key string, until time.Time) bool {
	text, err := os.ReadFile(cert)
	if err != nil {
		return false
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return false
	}
	parsed, err := x509.ParseCertificate(block.Bytes)
	if err != nil || parsed.NotAfter.Before(until) {
		return false
	}
	_, err = os.Stat(key)
	return err == nil
}

func generate(hosts []string, good time.Duration, now time.Time) (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{Organization: []string{"corebox"}}, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(good),
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return nil, nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, nil, err
	}
	cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})
	return cert, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), nil
}
