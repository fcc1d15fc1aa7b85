package record

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

func TestEraseLeavesOnlyWhatIsNotKubernetes(t *testing.T) {
	store := kvtest.New()
	for _, key := range []string{layout.KubernetesKeys + "pods/a", layout.KubernetesSetup + "spec", layout.Nodes + "n1"} {
		store.Put(key, "{}", 0)
	}
	for _, name := range []string{CASecret, "other"} { // there is no token to join with
		_, err := secret.Set(t.Context(), store.Client(), name, time.Now(), func(s *secret.Secret) error {
			s.Value = []byte("key")
			return nil
		})
		require.NoError(t, err)
	}
	store.Put(layout.SecretValues+JoinSecret, "damaged", 0)
	require.ErrorContains(t, Erase(t.Context(), store.Client()), "cannot decode the secret")
	require.Contains(t, store.Keys, layout.KubernetesSetup+"spec", "the next attempt needs it")

	store.Delete(layout.SecretValues + JoinSecret)
	require.NoError(t, Erase(t.Context(), store.Client()))
	require.ElementsMatch(t, []string{layout.Nodes + "n1", layout.SecretValues + "other", layout.SecretIndex + "other"}, slices.Collect(maps.Keys(store.Keys)))
}
