package pki

import (
	"crypto/x509"
	"net/netip"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// TestRotationIsOneWay: earlier CAs vouch for later ones, never the reverse.
func TestRotationIsOneWay(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var cas []*CA
	var previous *CA
	for range maxCross + 2 {
		ca, err := NewCA(previous)
		check(err)
		text, err := ca.Encode()
		check(err)
		previous, err = ParseCA(text)
		check(err)
		cas = append(cas, previous)
	}
	for i, signer := range cas {
		pair, err := signer.IssuePair(Subject{Name: "a", Role: layout.Node, ID: "1", Host: "a", Address: netip.MustParseAddr("2001:db8::1")}, time.Now(), time.Hour)
		check(err)
		chain := Certificates(pair)
		for j, root := range cas {
			_, err := chain[0].Verify(x509.VerifyOptions{Roots: Pool([]*x509.Certificate{root.Cert}), Intermediates: Pool(chain[1:]), DNSName: "2001:db8::1"})
			if want := j <= i && i-j <= maxCross; (err == nil) != want {
				t.Errorf("signed by CA %d, verified with CA %d: %v", i, j, err)
			}
		}
	}
}
