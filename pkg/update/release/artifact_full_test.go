//go:build full

package release

import (
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
)

func manyDownloads(t *testing.T, version string) string {
	dir := t.TempDir()
	for i := range 210 {
		name := fmt.Sprintf("corebox-%s.%d", version, i)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(name), 0o644))
	}
	return dir
}

// The earlier release reads a channel with the code of its nodes.
func TestThePreviousReleaseSharesALargeChannelInARegistry(t *testing.T) {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(server.Close)
	location := "oci+" + server.URL + "/corebox/updates"
	r := &Repository{Dir: t.TempDir(), Keys: NewKeys(t.TempDir(), "secret"), Guarded: true}
	old := releasedTool(t, version.Previous, r)
	old(true, "", "init", "--repo", location, "--root-keys", "1")
	rootFile := r.besideKeys(RootFile)
	root, err := os.ReadFile(rootFile)
	require.NoError(t, err)
	verify := func(releases int) {
		m, err := Verify(t.Context(), location, VerifyOptions{Root: root})
		require.NoError(t, err)
		require.Len(t, m.Releases, releases)
	}

	old(true, "", "add", "--repo", location, "--channel", "stable", "--files", manyDownloads(t, "1"), slot(t, "1"))
	verify(1)
	require.NoError(t, r.At(t.Context(), location, func() error {
		return second(r.Add(t.Context(), slot(t, "2"), AddOptions{Schedule: on("stable"), Deltas: 1, Files: manyDownloads(t, "2")}))
	}))
	verify(2)

	copied := filepath.Join(t.TempDir(), "copy")
	old(true, "", "mirror", "--root", rootFile, location, copied)
	payloads, err := filepath.Glob(copied + "/targets/*/*.payload")
	require.NoError(t, err)
	require.Len(t, payloads, 3)

	old(true, "", "refresh", "--repo", location)
	verify(2)
}
