package portrange

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyConsecutivePortsOfOneKindAreJoined(t *testing.T) {
	join := func(ports ...uint16) []Range {
		return Join(ports, func(p uint16) (bool, uint16) { return p < 100, p })
	}
	require.Empty(t, join())
	require.Equal(t, []Range{{0, 0}, {1, 1}, {2, 2}}, join(82, 80, 81), "too few")
	require.Equal(t, []Range{{0, 0}, {3, 2}}, join(443, 9, 11, 8, 10), "Compose sorts them as text")
	require.Len(t, join(98, 99, 100, 101), 4, "two kinds")
	require.Len(t, join(0, 1, 2, 3), 4, "0 is no number")
	require.Equal(t, []Range{{0, 3}, {4, 7}}, join(1, 2, 3, 4, 65532, 65533, 65534, 65535))
}
