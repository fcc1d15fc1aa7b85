package agent

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

func TestTheCAsAreCreatedOnlyOnceAndOnlyForANewCluster(t *testing.T) {
	n, store := newScriptedNode(t), kvtest.New()
	newRound := func() *round { return &round{agent: &agent{store: store.Client()}} }
	n.script(newRound().kubeadm(), `echo "the key of $4" >"$6/$4.key"`)

	created, adopted := newRound(), newRound()
	created.cluster.Progress.Created, adopted.cluster.Spec.Adopted = true, true
	require.ErrorContains(t, created.createCAs(t.Context()), "is gone")
	require.ErrorContains(t, adopted.createCAs(t.Context()), "is gone")
	store.Down = true
	require.ErrorIs(t, newRound().createCAs(t.Context()), kvtest.ErrDown)
	store.Down = false
	require.Empty(t, n.calls())

	require.NoError(t, newRound().createCAs(t.Context()))
	require.NotEmpty(t, n.calls())
	require.NoDirExists(t, "/run/corebox-kubernetes/pki")
	stored, err := record.Secret(t.Context(), store.Client(), record.CASecret)
	require.NoError(t, err)
	compressed, err := gzip.NewReader(bytes.NewReader(stored.Value))
	require.NoError(t, err)
	archive, err := io.ReadAll(compressed)
	require.NoError(t, err)
	for _, part := range []string{"the key of ca", "the key of front-proxy-ca", "the key of sa", "encryption.yaml"} {
		require.Contains(t, string(archive), part)
	}

	require.NoError(t, created.createCAs(t.Context()))
	require.Empty(t, n.calls())
}
