package tlsfile

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"testing"
	"time"
)

// chainOf returns a certificate for each name, signed by the one before it. All are for localhost.
func chainOf(t *testing.T, names ...string) []*x509.Certificate {
	t.Helper()
	var chain []*x509.Certificate
	var issuerKey *ecdsa.PrivateKey
	for i, name := range names {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour),
			IsCA: i < len(names)-1, BasicConstraintsValid: true, DNSNames: []string{"localhost"},
		}
		issuer := template
		if i == 0 {
			issuerKey = key
		} else {
			issuer = chain[i-1]
		}
		signed, err := x509.CreateCertificate(rand.Reader, template, issuer, key.Public(), issuerKey)
		if err != nil {
			t.Fatal(err)
		}
		cert, err := x509.ParseCertificate(signed)
		if err != nil {
			t.Fatal(err)
		}
		chain = append(chain, cert)
		issuerKey = key
	}
	return chain
}

func TestServerOfAnIntermediateAuthority(t *testing.T) {
	ours, foreign := chainOf(t, "root", "intermediate", "server"), chainOf(t, "root", "intermediate", "server")
	authorities := x509.NewCertPool()
	authorities.AddCert(ours[0])
	for name, c := range map[string]struct {
		sent     []*x509.Certificate
		believed bool
	}{
		"with the intermediate":    {[]*x509.Certificate{ours[2], ours[1]}, true},
		"without the intermediate": {[]*x509.Certificate{ours[2]}, false},
		"with a root of its own":   {[]*x509.Certificate{foreign[2], foreign[1], foreign[0]}, false},
	} {
		err := verify(tls.ConnectionState{ServerName: "localhost", PeerCertificates: c.sent}, authorities)
		if believed := err == nil; believed != c.believed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOnlyAWildcardMatchesTheEndOfAName(t *testing.T) {
	withoutDNS(t)
	from := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	for name, admitted := range map[string]bool{"*host": true, "host": false} {
		err := checkAddress(t.Context(), &x509.Certificate{DNSNames: []string{name}}, from)
		if (err == nil) != admitted {
			t.Errorf("a certificate for %s that comes from localhost: %v", name, err)
		}
	}
}
