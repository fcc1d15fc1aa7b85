package resolv

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSeveralDomainsInOneDHCPOption(t *testing.T) {
	for _, state := range []string{`DOMAINS=a.test\032b.test c.test`, `DOMAINS="a.test\\032b.test c.test"`} {
		require.Contains(t, Render(state), "\nsearch a.test b.test c.test\n")
	}
}
