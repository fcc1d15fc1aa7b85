package blobstore

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

func TestABundleIsWhereRelease0100HasKeptIt(t *testing.T) {
	s := Store{Root: local.Root(t.TempDir())}
	digest, dir := fmt.Sprintf("%x", sha256.Sum256([]byte("bundle"))), s.Root.Path("/var/lib/corebox/releases")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(dir+"/"+digest, []byte("bundle"), 0o600))
	file, err := s.OpenBundle(t.Context(), digest)
	require.NoError(t, err)
	content, err := io.ReadAll(file)
	require.NoError(t, err)
	require.NoError(t, file.Close())
	require.Equal(t, "bundle", string(content))
}
