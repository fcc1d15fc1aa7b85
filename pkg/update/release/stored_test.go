package release

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
)

// The replicas keep such a bundle for the nodes that are down or join later.
func TestABundleOfRelease0100Opens(t *testing.T) {
	root, err := os.ReadFile("testdata/0.10.0/root.json")
	require.NoError(t, err)
	beforeItExpires := func() time.Time { return time.Date(2027, 1, 10, 12, 0, 0, 0, time.UTC) }
	client, err := tufclient.OpenBundle("testdata/0.10.0/bundle", tufclient.Config{Root: root, Now: beforeItExpires})
	require.NoError(t, err)
	defer func() { require.NoError(t, client.Close()) }()
	m, err := client.Manifest(t.Context())
	require.NoError(t, err)
	require.Len(t, m.Releases, 1)
	require.Equal(t, "2", m.Releases[0].Image.Version)
	require.Len(t, m.Releases[0].Payloads, 1)
}
