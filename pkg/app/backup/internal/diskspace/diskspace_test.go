package diskspace

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDataMustFit(t *testing.T) {
	require.NoError(t, Require(map[string]int64{t.TempDir(): 1}))
	require.ErrorContains(t, Require(map[string]int64{t.TempDir(): 1, t.TempDir(): 1 << 60}), "not enough free space")
}
