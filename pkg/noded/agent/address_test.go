package agent

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

func TestTheInterfacesAreListedOnlyIfTheAddressMayHaveChanged(t *testing.T) {
	var s local.State
	s.Node.Address = netip.MustParseAddr("192.0.2.1")
	var known knownAddress
	actual, now := s.Node.Address, time.Now()
	listsIn := func(looks int) (count int) {
		for range looks {
			now = now.Add(3 * time.Second)
			require.Equal(t, actual, known.current(s, now, func(local.State) netip.Addr { count++; return actual }))
		}
		return count
	}
	require.Equal(t, 2, listsIn(25), "one a minute")

	s.Subnet = netip.MustParsePrefix("192.0.2.0/24")
	require.Equal(t, 1, listsIn(3))

	actual = netip.MustParseAddr("192.0.2.2")
	addressChanges.Add(1)
	require.Equal(t, 3, listsIn(3), "until the cluster has the new one")
}
