package release

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/registry"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func TestWhatANodeNeedsRanksFirstInARegistry(t *testing.T) {
	location, r := inRegistry(t)
	for _, version := range []string{"1", "2"} {
		require.NoError(t, addAt(t, r, location, version))
	}
	counts := map[registry.Rank]int{}
	require.NoError(t, r.At(t.Context(), location, func() error {
		to, _ := r.inRegistry()
		current, err := to.currentMetadata(t.Context(), change{})
		require.Len(t, current, 4)
		for _, name := range append(current, "metadata/1.root.json") {
			require.Contains(t, r.remote.listed, name)
			require.Equal(t, registry.Metadata, rankOf(name, current))
		}
		for name := range r.remote.listed {
			counts[rankOf(name, current)]++
		}
		return err
	}))
	require.Equal(t, 2, counts[registry.Required], "the full payloads")
	require.Equal(t, 1, counts[registry.Useful], "the delta")
	require.Equal(t, registry.Required, rankOf(manifest.File{Name: "corebox-zfs.sysext.raw"}.Path(), nil))
	require.Equal(t, registry.Other, rankOf("metadata/1.snapshot.json", nil))
}
