package bundle

import (
	"bytes"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestAnArchiveMayLeaveOutALayerThatTheStoreHas(t *testing.T) {
	need.Root(t)
	store := imagetest.Store(t)
	base, err := Import(t.Context(), store, bytes.NewReader(imagetest.Layer(t, map[string]string{"a": "b"})), v1.Config{}, "")
	require.NoError(t, err)
	layers, err := store.Layers(base)
	require.NoError(t, err)
	archive := imagetest.Layer(t, map[string]string{
		"config":     `{"rootfs":{"diff_ids":["` + base.Config.RootFS.DiffIDs[0].String() + `"]}}`,
		manifestFile: `[{"Config":"config","Layers":["` + blobPath(layers[0].Digest) + `"]}]`,
	})
	loaded, err := LoadFor(t.Context(), store, bytes.NewReader(archive), nil, nil)
	require.NoError(t, err)
	got, err := store.Layers(loaded[0])
	require.NoError(t, err)
	require.Equal(t, layers, got)

	_, err = LoadFor(t.Context(), imagetest.Store(t), bytes.NewReader(archive), nil, nil)
	require.ErrorContains(t, err, "does not contain it")
}
