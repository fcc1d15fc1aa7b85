package composefile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestDisposablePathsReachTheNodeAndReplaceNoContainer(t *testing.T) {
	read := func(value string) (project.Loaded, error) {
		return readerOf(t, map[string]string{"compose.yaml": "services: {web: {image: a, x-corebox: {disposable: " + value + "}}}"}).read(t.Context())
	}
	none, err := read("[]")
	require.NoError(t, err)
	some, err := read("[/app/data/, /index.db]")
	require.NoError(t, err)
	require.Equal(t, []string{"/app/data", "/index.db"}, some.Services[0].Outlined().Disposable)
	require.True(t, some.Services[0].HasSameCode(none.Services[0]))
	for _, value := range []string{"app/data", "'/app/*.db'", "true", "{a: b}"} {
		_, err := read(value)
		require.ErrorContains(t, err, "x-corebox.disposable takes absolute paths", value)
	}
}
