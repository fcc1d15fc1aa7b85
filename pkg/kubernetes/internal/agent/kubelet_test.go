package agent

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/manifest"
)

func TestKubeletGetsItsThresholdsAndNeverStaleFlags(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()+"/run"
	prepare := func() error {
		return prepareKubelet(from, to, func() (manifest.Resources, error) {
			return manifest.Resources{NodeBytes: manifest.Resource{Total: 1200, Reserved: 200}}, nil
		})
	}
	require.NoError(t, prepare())
	require.NoDirExists(t, to, "a kubelet without kubeadm is left alone")

	require.NoError(t, os.WriteFile(from+"/config.yaml", []byte("kind: KubeletConfiguration"), 0o600))
	require.NoError(t, os.WriteFile(from+"/kubeadm-flags.env", []byte(`KUBELET_KUBEADM_ARGS="--node-ip=192.0.2.1"`), 0o600))
	require.NoError(t, prepare())
	require.Equal(t, `KUBELET_KUBEADM_ARGS="--config-dir=`+to+`/config.d --node-ip=192.0.2.1"`, readText(to+"/flags.env"))
	require.Contains(t, readText(to+"/config.d/50-thresholds.conf"), `nodefs.available: "300"`)

	require.NoError(t, os.WriteFile(from+"/config.yaml", []byte("evictionHard: {nodefs.available: much}"), 0o600))
	require.ErrorContains(t, prepare(), "much")
	require.NoDirExists(t, to)
}

func TestImagesAreMeasuredWhereBoxdHasThem(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/box", []byte("#!/bin/sh\necho /proc\n"), 0o755))
	t.Setenv("PATH", dir)
	r, err := measure(dir)
	require.NoError(t, err)
	require.NotZero(t, r.NodeBytes.Total)
	require.Zero(t, r.ImageBytes.Total, "/proc has no blocks")
}
