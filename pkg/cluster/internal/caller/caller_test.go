package caller

import (
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
)

func TestVerify(t *testing.T) {
	c := callertest.New(t)
	for _, role := range []layout.Role{layout.Operator, layout.Node} {
		for name, client := range c.Callers(role) {
			err := Verify(c.Chain(client.Certificate), role, c.Trust, time.Now())
			if (err == nil) != client.Allowed {
				t.Errorf("%s, where the role %s is needed: %v", name, role, err)
			}
		}
	}
}
