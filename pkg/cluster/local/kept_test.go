package local

import (
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestConnectionsAreKeptOnlyToTheRelay(t *testing.T) {
	keeps := func(transport http.RoundTripper) bool { return !transport.(*http.Transport).DisableKeepAlives }
	access, relay, other := Access{Relay: &Relay{NodeID: "1"}}, registry.Node{ID: "1"}, registry.Node{ID: "2"}
	require.True(t, keeps(access.RequestTransport(relay)))
	require.Same(t, access.RequestTransport(relay), access.RequestTransport(relay))
	require.False(t, keeps(access.RequestTransport(other)))
	require.False(t, keeps(Access{}.RequestTransport(relay)))
}

func TestARedactorIsKeptUntilASecretArrives(t *testing.T) {
	root := Root(t.TempDir())
	require.NoError(t, os.MkdirAll(root.Path(SecretsDir), 0o700))
	require.NoError(t, os.Chtimes(root.Path(SecretsDir), time.Time{}, time.Unix(1, 0)))
	redactors := root.Redactors()
	require.Same(t, redactors(), redactors())
	require.NoError(t, os.WriteFile(root.Path(SecretsDir+"/key"), []byte("open sesame"), 0o600))
	require.Equal(t, "[redacted]", redactors().Replace("open sesame"))
}
