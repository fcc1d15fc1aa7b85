package engine_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

// About 35 of 10,000 random IDs begin with 12 digits.
func TestADefaultHostnameIsNoNumber(t *testing.T) {
	for range 10_000 {
		id := engine.NewID()
		require.True(t, engine.IsID(id), id)
		_, err := strconv.ParseUint(id[:12], 10, 64)
		require.Error(t, err, id)
	}
}
