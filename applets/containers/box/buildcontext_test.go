package box

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAContainerfileStandsInForADockerfile(t *testing.T) {
	dir := t.TempDir()
	require.Equal(t, filepath.Join(dir, "Dockerfile"), defaultDockerfile(dir), "the error names Docker's file")
	for _, name := range []string{"Containerfile", "Dockerfile"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
		require.Equal(t, filepath.Join(dir, name), defaultDockerfile(dir))
	}
}
