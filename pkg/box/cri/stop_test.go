package cri

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// Without the overtaking, the second stop never returns.
func TestShorterStopOvertakes(t *testing.T) {
	client, _ := serve(t)
	ctx, config := t.Context(), podConfig(t)
	pod, err := client.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: config})
	require.NoError(t, err)
	created, err := client.CreateContainer(ctx, &runtime.CreateContainerRequest{
		PodSandboxId: pod.GetPodSandboxId(), SandboxConfig: config,
		Config: shell("stubborn", "trap 'echo ignored' TERM; echo started; while :; do busybox sleep 1000 & wait; done"),
	})
	require.NoError(t, err)
	id, log := created.GetContainerId(), filepath.Join(config.GetLogDirectory(), "stubborn.log")
	_, err = client.StartContainer(ctx, &runtime.StartContainerRequest{ContainerId: id})
	require.NoError(t, err)
	await(t, log, " stdout F started\n")

	first := make(chan error, 1)
	go func() {
		_, err := client.StopContainer(ctx, &runtime.StopContainerRequest{ContainerId: id, Timeout: 24 * 3600})
		first <- err
	}()
	await(t, log, " stdout F ignored\n")
	_, err = client.StopContainer(ctx, &runtime.StopContainerRequest{ContainerId: id, Timeout: 1})
	require.NoError(t, err)
	require.NoError(t, <-first)

	stopped, err := client.ContainerStatus(ctx, &runtime.ContainerStatusRequest{ContainerId: id})
	require.NoError(t, err)
	require.Equal(t, int32(137), stopped.GetStatus().GetExitCode())
}
