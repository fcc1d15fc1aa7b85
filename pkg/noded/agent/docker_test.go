package agent

import (
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The Docker API is root on the node.
func TestWhoMayUseDocker(t *testing.T) {
	newCA := func() *pki.CA {
		ca, err := pki.NewCA(nil)
		if err != nil {
			t.Fatal(err)
		}
		return ca
	}
	trusted, retired := newCA(), newCA()
	trust := registry.Trust{CAs: pki.Encode(trusted.Cert), Revoked: map[string]time.Time{"revoked": {}}}
	env := &Env{state: newCell(local.State{Trust: trust})}
	issue := func(ca *pki.CA, role layout.Role, id string, issued time.Time) []*x509.Certificate {
		text, err := ca.IssuePair(pki.Subject{Name: "alice", Role: role, ID: id}, issued, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		return pki.Certificates(text)
	}
	now := time.Now()
	for role, allowed := range map[layout.Role]bool{
		layout.Operator: true, layout.Engine: true,
		layout.Node: false, layout.Application: false, layout.Reader: false, layout.Replica: false, layout.Kubernetes: false,
		"": false, "Operator": false, "operators": false,
	} {
		err := mayUseDocker(env, issue(trusted, role, "valid", now))
		switch {
		case allowed && err != nil:
			t.Errorf("the role %q is refused: %v", role, err)
		case !allowed && err == nil:
			t.Errorf("the role %q gets the Docker API", role)
		case !allowed && !strings.Contains(err.Error(), "needs the role operator"):
			t.Errorf("the role %q is refused for another reason: %v", role, err)
		}
		for fault, chain := range map[string][]*x509.Certificate{
			"is revoked":           issue(trusted, role, "revoked", now),
			"has expired":          issue(trusted, role, "valid", now.Add(-2*time.Hour)),
			"is from a retired CA": issue(retired, role, "valid", now),
			"brings its own CA":    append(issue(retired, role, "valid", now), retired.Cert),
		} {
			if mayUseDocker(env, chain) == nil {
				t.Errorf("a certificate with the role %q that %s gets the Docker API", role, fault)
			}
		}
	}
}
