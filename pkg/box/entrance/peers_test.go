package entrance

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func serverAt(port int) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), uint16(port))
}

func TestTooManyContactsAreIncomplete(t *testing.T) {
	var c Contacts
	for port := range MaxPeers + 1 {
		require.Equal(t, port >= MaxPeers, c.IsIncomplete)
		peer := Peer{Service: "web", Address: serverAt(port)}
		c = c.With([]Peer{peer, peer})
	}
	require.Len(t, c.Peers, MaxPeers)
}

func TestADatabaseIsForgottenAWeekAfterItsLastUse(t *testing.T) {
	now := time.Now()
	use := func(container string, age time.Duration) DatabaseUse {
		return DatabaseUse{container, serverAt(5432), now.Add(-age)}
	}
	uses := []DatabaseUse{use("a", 2*time.Hour), use("a", time.Hour), use("b", DatabaseMemory-1), use("c", DatabaseMemory)}
	require.Equal(t, uses[1:3], LatestUses(uses, now))
}
