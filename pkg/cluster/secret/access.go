package secret

import (
	"crypto/x509"
	"fmt"
	"maps"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/caller"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Earns reports whether a node gets the secrets that have a selector. The labels that an operator
// granted must match by themselves, so those that the node chose can only cost it a secret. Its admission grants its name.
func Earns(n registry.Node, selector labels.Selector) bool {
	facts := n.Facts()
	granted := labels.Labels{}
	maps.Copy(granted, n.Granted.WithoutFalseFacts(facts))
	if n.Admitted {
		granted[labels.Name] = n.Name
	}
	return selector.Matches(granted) && selector.Matches(facts)
}

// authenticate returns nil if chain is the certificate of the member n, whose record is the zero
// value if the store has none.
func authenticate(chain []*x509.Certificate, n registry.Node, trust registry.Trust, now time.Time) error {
	if err := caller.Verify(chain, layout.Node, trust, now); err != nil {
		return err
	}
	subject := chain[0].Subject
	// An earlier node may have had the same name.
	isMember := n.ID != "" && n.ID == subject.SerialNumber && n.Name == subject.CommonName
	if !isMember {
		return fmt.Errorf("permission denied: %s is not a member of the cluster", subject.CommonName)
	}
	if n.Leaving {
		return fmt.Errorf("permission denied: %s is being removed", n.Name)
	}
	return nil
}
