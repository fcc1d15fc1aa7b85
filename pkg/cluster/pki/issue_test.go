package pki

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// get is for calls that fail only if the test itself is broken.
func get[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestWhatACertificateIsGoodFor(t *testing.T) {
	ca, now := get(NewCA(nil)), time.Unix(2e9, 0)
	issue := func(s Subject) *x509.Certificate { return Certificates(get(ca.IssuePair(s, now, time.Hour)))[0] }
	client := issue(Subject{Name: "ci", Role: layout.Deployer, ID: "1", Groups: "a,b"})
	node := issue(Subject{Name: "n1", Role: layout.Node, ID: "2", Host: "n1", Address: netip.MustParseAddr("10.0.0.1")})
	for name, test := range map[string]struct {
		cert  *x509.Certificate
		usage x509.ExtKeyUsage
		host  string
		at    time.Time
		want  bool
	}{
		"a client":               {client, x509.ExtKeyUsageClientAuth, "", now, true},
		"a clock that is behind": {client, x509.ExtKeyUsageClientAuth, "", now.Add(-MaxSkew), true},
		"too early":              {client, x509.ExtKeyUsageClientAuth, "", now.Add(-MaxSkew - time.Second), false},
		"expired":                {client, x509.ExtKeyUsageClientAuth, "", now.Add(time.Hour + time.Second), false},
		"a client as a server":   {client, x509.ExtKeyUsageServerAuth, "", now, false},
		"a node as a client":     {node, x509.ExtKeyUsageClientAuth, "", now, true},
		"a node as a server":     {node, x509.ExtKeyUsageServerAuth, "10.0.0.1", now, true},
		"a node as another one":  {node, x509.ExtKeyUsageServerAuth, "10.0.0.2", now, false},
	} {
		_, err := test.cert.Verify(x509.VerifyOptions{
			Roots: Pool([]*x509.Certificate{ca.Cert}), KeyUsages: []x509.ExtKeyUsage{test.usage}, DNSName: test.host, CurrentTime: test.at,
		})
		if (err == nil) != test.want {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, leaf := range []*x509.Certificate{client, node} {
		if leaf.IsCA || !leaf.BasicConstraintsValid || leaf.KeyUsage != x509.KeyUsageDigitalSignature {
			t.Errorf("%s may sign certificates", leaf.Subject)
		}
	}
	if ca.Cert.KeyUsage != x509.KeyUsageCertSign || !slices.Equal(node.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}) {
		t.Errorf("the CA has the usage %v, and a node %v", ca.Cert.KeyUsage, node.ExtKeyUsage)
	}
	if !slices.Equal(client.Subject.OrganizationalUnit, []string{"a", "b"}) || node.Subject.OrganizationalUnit != nil {
		t.Errorf("the groups of %s or %s are wrong", client.Subject, node.Subject)
	}
	if !HasRole(node, layout.Replica, layout.Node) || HasRole(node, layout.Replica, layout.Operator) || HasRole(node) {
		t.Errorf("the role of %s is misread", node.Subject)
	}
}

func TestACANeedsItsOwnKey(t *testing.T) {
	ca := get(NewCA(nil))
	edwards := get(x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))))
	for name, text := range map[string]string{
		"nothing":               "",
		"no key":                Encode(ca.Cert),
		"no certificate":        get(EncodeKey(ca.key)),
		"another key":           get(EncodeKey(get(NewKey()))) + Encode(ca.Cert),
		"a key of another type": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: edwards})) + Encode(ca.Cert),
	} {
		if _, err := ParseCA(text); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestASignatureHoldsForOneKeyPurposeAndText(t *testing.T) {
	ca, text := get(NewCA(nil)), []byte("text")
	key, signature := &ca.key.PublicKey, get(ca.Sign(TrustPurpose, text))
	if !TrustPurpose.Verify(key, text, signature) {
		t.Error("it does not hold")
	}
	for name, holds := range map[string]bool{
		"key":     TrustPurpose.Verify(&get(NewKey()).PublicKey, text, signature),
		"purpose": NextKeyPurpose.Verify(key, text, signature),
		"text":    TrustPurpose.Verify(key, []byte("other"), signature),
	} {
		if holds {
			t.Errorf("it holds for another %s", name)
		}
	}
}
