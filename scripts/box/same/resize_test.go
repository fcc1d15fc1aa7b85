//go:build node

package same

import (
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// checkResize reads a container's cgroup before and after a resize, which critest does not. The requests
// are those of a kubelet with LimitedSwap and MemoryQoS.
func checkResize(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	conn, err := grpc.NewClient("unix:///run/boxd/cri.sock", grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(err)
	defer func() { check(conn.Close()) }()
	ctx, client := t.Context(), runtime.NewRuntimeServiceClient(conn)
	pod, err := client.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: &runtime.PodSandboxConfig{
		Metadata: &runtime.PodSandboxMetadata{Name: "resize", Namespace: "default", Uid: "1"},
	}})
	check(err)
	defer func() {
		_, err := client.RemovePodSandbox(ctx, &runtime.RemovePodSandboxRequest{PodSandboxId: pod.GetPodSandboxId()})
		check(err)
	}()
	created, err := client.CreateContainer(ctx, &runtime.CreateContainerRequest{PodSandboxId: pod.GetPodSandboxId(), Config: &runtime.ContainerConfig{
		Metadata: &runtime.ContainerMetadata{Name: "resize"}, Image: &runtime.ImageSpec{Image: "busybox"}, Command: []string{"sleep", "1000"},
		Linux: &runtime.LinuxContainerConfig{Resources: &runtime.LinuxContainerResources{
			CpuPeriod: 100000, CpuQuota: 50000, MemoryLimitInBytes: 64 << 20,
			Unified: map[string]string{"memory.high": "50331648", "memory.swap.max": "8388608", "memory.oom.group": "1"},
		}},
	}})
	check(err)
	id := created.GetContainerId()
	_, err = client.StartContainer(ctx, &runtime.StartContainerRequest{ContainerId: id})
	check(err)
	wantLimits := func(want string) {
		t.Helper()
		const script = "cd /sys/fs/cgroup; cat cpu.max memory.max memory.high memory.swap.max memory.oom.group"
		read, err := client.ExecSync(ctx, &runtime.ExecSyncRequest{ContainerId: id, Cmd: []string{"sh", "-c", script}})
		check(err)
		if got := strings.Join(strings.Fields(string(read.GetStdout())), " "); got != want {
			t.Errorf("got %q, want %q; %s", got, want, read.GetStderr())
		}
	}
	wantLimits("50000 100000 67108864 50331648 8388608 1")
	_, err = client.UpdateContainerResources(ctx, &runtime.UpdateContainerResourcesRequest{ContainerId: id, Linux: &runtime.LinuxContainerResources{
		CpuPeriod: 100000, CpuQuota: 80000, MemoryLimitInBytes: 128 << 20,
		Unified: map[string]string{"memory.high": "100663296", "memory.swap.max": "16777216"},
	}})
	check(err)
	wantLimits("80000 100000 134217728 100663296 16777216 1")
}
