package nodectl

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/escrow"
)

func TestOnlyANamedVolumeKeyIsPrinted(t *testing.T) {
	all := []escrow.VolumeKey{{Node: "web1", Volume: "data", UUID: "1", Key: "secret-one"}, {Node: "web1", Volume: "data", UUID: "1", Key: "secret-two"}}
	for _, asJSON := range []bool{false, true} {
		var list strings.Builder
		require.NoError(t, listVolumeKeys(&list, all, asJSON))
		require.Contains(t, list.String(), all[1].ID())
		require.NotContains(t, list.String(), "secret")
	}
	var key strings.Builder
	require.ErrorContains(t, printVolumeKey(&key, all, "data", false), "has no key")
	require.NoError(t, printVolumeKey(&key, all, all[1].ID(), false))
	require.Equal(t, "secret-two", key.String())
}
