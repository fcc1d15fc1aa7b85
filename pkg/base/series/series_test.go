package series

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBriefCountsWhatItLeavesOut(t *testing.T) {
	require.Empty(t, Brief(nil, 2, ", "))
	require.Equal(t, "a, b", Brief([]string{"a", "b"}, 2, ", "))
	require.Equal(t, "a b and 1 more", Brief([]string{"a", "b", "c"}, 2, " "))
}
