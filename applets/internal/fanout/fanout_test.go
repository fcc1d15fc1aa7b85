package fanout

import (
	"crypto/x509"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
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

func FuzzDecode(f *testing.F) {
	examples := map[string]string{
		"":                                    "[] <nil>",
		"{\"N\":1}\n{\"N\":2}\n":              "[{1} {2}] <nil>",
		"{\"N\":1}\n{\"error\":\"why\"}\n{}":  "[{1}] why",
		"{\"N\":1}\n{\"N\"":                   "[{1}] cannot read the response",
		"{}\n{}\n{}\n":                        "[{0} {0}] the response has more than 2 lines",
		strings.Repeat(" ", maxObject) + "{}": "[] cannot read the response",
	}
	for body := range examples {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		var values []struct{ N int }
		err := decode(strings.NewReader(body), 2, func(value struct{ N int }) { values = append(values, value) })
		if got := fmt.Sprint(values, " ", err); len(values) > 2 || !strings.HasPrefix(got, examples[body]) {
			t.Errorf("%.50q: %s", body, got)
		}
	})
}

func TestANodesErrorIsToldFromABrokenConnection(t *testing.T) {
	ignore := func(struct{}) {}
	err := decode(strings.NewReader(`{"error": "no"}`), 1, ignore)
	require.Equal(t, Failure("no"), err)

	err = decode(iotest.ErrReader(io.ErrUnexpectedEOF), 1, ignore)
	require.Error(t, err)
	require.NotErrorAs(t, err, new(Failure))
}
