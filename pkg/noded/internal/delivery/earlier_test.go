package delivery

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
)

func TestEarlierValuesOfASecretStayRedacted(t *testing.T) {
	f := files{root: local.Root(t.TempDir())}
	set := func(values ...string) {
		for _, value := range values {
			require.NoError(t, f.install(secret.Secret{Spec: secret.Spec{Name: "db", Version: "1", Mode: secret.DefaultMode}, Value: []byte(value)}, nil))
		}
	}
	set("first-value", "second-value", "third-value")
	require.Equal(t, "[redacted] [redacted] [redacted]", f.root.SecretRedactor().Replace("first-value second-value third-value"))

	largest := strings.Repeat("a", secret.MaxSize)
	set(largest, "last-value")
	require.Equal(t, "third-value [redacted]", f.root.SecretRedactor().Replace("third-value "+largest))

	require.NoError(t, f.remove("db"))
	require.NoFileExists(t, f.earlierPath("db"))
	set("first-value", "second-value")
	require.NoError(t, f.root.RemoveSecrets())
	require.NoFileExists(t, f.earlierPath("db"))
}
