package local

import (
	"crypto/x509"
	"net/netip"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestOnlyTheNodeItselfIsBelieved(t *testing.T) {
	ca, err := pki.NewCA(nil)
	if err != nil {
		t.Fatal(err)
	}
	foreign, err := pki.NewCA(nil)
	if err != nil {
		t.Fatal(err)
	}
	n := registry.Node{Name: "n1", ID: "1", Address: netip.MustParseAddr("127.0.0.1")}
	for _, c := range []struct {
		ca       *pki.CA
		name, id string
		role     layout.Role
		want     bool
	}{
		{ca, "n1", "1", layout.Node, true},
		{foreign, "n1", "1", layout.Node, false},
		{ca, "n2", "1", layout.Node, false},
		{ca, "n1", "2", layout.Node, false},
		{ca, "n1", "1", layout.Operator, false},
		{ca, "n1", "1", layout.Application, false},
		{ca, "n1", "1", layout.Reader, false},
		{ca, "n1", "1", layout.Replica, false},
		{ca, "n1", "1", layout.Engine, false},
	} {
		text, err := c.ca.IssuePair(pki.Subject{Name: c.name, ID: c.id, Role: c.role, Host: c.name, Address: n.Address}, time.Now(), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		if err := verifyNode(pki.Certificates(text), pki.Pool([]*x509.Certificate{ca.Cert}), n); (err == nil) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
