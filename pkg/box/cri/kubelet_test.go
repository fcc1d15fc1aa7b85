package cri

import (
	"io"
	"log"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	containers "github.com/containerd/containerd/api/services/containers/v1"
	tasks "github.com/containerd/containerd/api/services/tasks/v1"
	versions "github.com/containerd/containerd/api/services/version/v1"
	"github.com/containerd/containerd/api/types/task"
	"github.com/google/go-containerregistry/pkg/authn"
	testregistry "github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func until(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for tick, deadline := time.Tick(20*time.Millisecond), time.Now().Add(time.Minute); !condition(); {
		if (<-tick).After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// addon is a plugin whose DEL needs the API server. It hangs or fails as the file beside it says.
const addon = `#!/bin/sh
[ "$CNI_COMMAND" != ADD ] || exec echo '{"cniVersion":"1.0.0","ips":[{"address":"10.244.1.2/24"}]}'
while [ -e "$0.hangs" ]; do sleep 0.1; done
[ -e "$0.fails" ] || exec touch "$0.detached"
echo '{"cniVersion":"1.0.0","code":11,"msg":"cannot reach the API server"}'
exit 1
`

func TestEngineStartsWhileAPluginCannotDetach(t *testing.T) {
	for name, victim := range map[string]func(engine.Record) int{
		"power cut":   func(r engine.Record) int { return -r.Shim },
		"pod exiting": func(r engine.Record) int { return r.PID },
	} {
		t.Run(name, func(t *testing.T) {
			plugin := filepath.Join(t.TempDir(), "addon")
			writeFile(t, plugin, addon)
			network := &CNI{Config: t.TempDir(), Programs: []string{filepath.Dir(plugin)}, Cache: t.TempDir()}
			writeFile(t, filepath.Join(network.Config, "10.conflist"), `{"cniVersion":"1.0.0","name":"pods","plugins":[{"type":"addon"}]}`)
			s, restart := direct(t, network)
			id := must[*runtime.RunPodSandboxResponse](t)(s.RunPodSandbox(t.Context(), &runtime.RunPodSandboxRequest{Config: podConfig(t)})).GetPodSandboxId()
			r := must[*pod](t)(s.pod(id)).Record
			require.NoError(t, s.Engine.Close())
			writeFile(t, plugin+".hangs", "")
			writeFile(t, plugin+".fails", "")
			require.NoError(t, syscall.Kill(victim(r), syscall.SIGKILL))
			must[int](t)(syscall.Wait4(r.Shim, nil, 0, nil))

			restart()
			if state := must[*pod](t)(s.pod(id)).state(); state != runtime.PodSandboxState_SANDBOX_NOTREADY {
				t.Errorf("the dead pod is %s", state)
			}
			require.NoError(t, os.Remove(plugin+".hangs"))
			until(t, "a warning names the cause", func() bool {
				return strings.Contains(strings.Join(s.Engine.Warnings(), "\n"), "cannot reach the API server")
			})
			require.NoError(t, os.Remove(plugin+".fails"))
			until(t, "the warning is gone", func() bool { return len(s.Engine.Warnings()) == 0 })
			must[os.FileInfo](t)(os.Stat(plugin + ".detached"))
		})
	}
}

func TestOnlyTheKubeletsImagesAreCollected(t *testing.T) {
	server := httptest.NewServer(testregistry.New(testregistry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	e := enginetest.Start(t)
	s := &Server{Engine: e, Registry: &registry.Client{Store: e.Images}}
	names := map[string]string{"imported": "busybox"}
	for _, name := range []string{"kubelet", "docker-first", "docker-later", "tagged"} {
		names[name] = strings.TrimPrefix(server.URL, "http://") + "/" + name + ":1"
		ref, err := image.Parse(names[name])
		require.NoError(t, err)
		require.NoError(t, remote.Write(ref, imagetest.Image(t, map[string]string{name: name})))
		dockerPull := func() {
			must[*image.Image](t)(s.Registry.Pull(t.Context(), ref, authn.Anonymous, image.Platform(), func(registry.Progress) {}))
		}
		if name == "docker-first" {
			dockerPull()
		}
		must[*runtime.PullImageResponse](t)(s.PullImage(t.Context(), &runtime.PullImageRequest{Image: &runtime.ImageSpec{Image: names[name]}}))
		switch name {
		case "docker-later":
			dockerPull()
		case "tagged":
			require.NoError(t, e.Images.Tag(must[*image.Image](t)(e.Images.Find(names[name])).ID, ref.Context().Tag("mine")))
		}
	}
	for name, full := range names {
		listed := must[*runtime.ListImagesResponse](t)(s.ListImages(t.Context(), &runtime.ListImagesRequest{Filter: &runtime.ImageFilter{Image: &runtime.ImageSpec{Image: full}}}))
		if got := listed.GetImages()[0].GetPinned(); got != (name != "kubelet") {
			t.Errorf("the image %s: pinned is %t", name, got)
		}
	}
}

// TestCAdvisorFindsContainers sends cAdvisor's requests with containerd's own client.
func TestCAdvisorFindsContainers(t *testing.T) {
	s, _ := direct(t, &CNI{Config: t.TempDir(), Cache: t.TempDir()})
	ctx, socket := t.Context(), filepath.Join(t.TempDir(), "s")
	listener := must[net.Listener](t)(net.Listen("unix", socket))
	go func() { _ = s.Serve(ctx, listener) }() // it ends with the test
	conn := must[*grpc.ClientConn](t)(grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer func() { _ = conn.Close() }()

	sandbox := must[*runtime.RunPodSandboxResponse](t)(s.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: podConfig(t)})).GetPodSandboxId()
	config := shell("web", "exec sleep 1000")
	config.Labels = map[string]string{"io.kubernetes.container.name": "web"}
	config.Mounts = []*runtime.Mount{{ContainerPath: "/data", HostPath: t.TempDir()}, {ContainerPath: "/data/", HostPath: t.TempDir()}} // a kubelet may send both
	id := must[*runtime.CreateContainerResponse](t)(s.CreateContainer(ctx, &runtime.CreateContainerRequest{PodSandboxId: sandbox, Config: config})).GetContainerId()
	process := func() *task.Process {
		return must[*tasks.GetResponse](t)(tasks.NewTasksClient(conn).Get(ctx, &tasks.GetRequest{ContainerID: id})).GetProcess()
	}
	describe := func(id string) *containers.Container {
		return must[*containers.GetContainerResponse](t)(containers.NewContainersClient(conn).Get(ctx, &containers.GetContainerRequest{ID: id})).GetContainer()
	}
	if p := process(); p.GetStatus() != task.Status_UNKNOWN {
		t.Errorf("before its start, the process is %v", p)
	}
	must[*runtime.StartContainerResponse](t)(s.StartContainer(ctx, &runtime.StartContainerRequest{ContainerId: id}))

	must[*versions.VersionResponse](t)(versions.NewVersionClient(conn).Version(ctx, new(emptypb.Empty)))
	if p := process(); p.GetStatus() != task.Status_RUNNING || int(p.GetPid()) != must[*workload](t)(s.workload(id)).PID {
		t.Errorf("the process is %v", p)
	}
	if c := describe(id); c.GetImage() != "busybox" || c.GetLabels()["io.kubernetes.container.name"] != "web" || len(c.GetSpec().GetValue()) == 0 {
		t.Errorf("the container is %v", c)
	}
	if c := describe(sandbox); c.GetLabels()["io.cri-containerd.kind"] != "sandbox" || c.GetLabels()["app"] != "web" {
		t.Errorf("the sandbox is %v", c)
	}
	if _, err := containers.NewContainersClient(conn).Get(ctx, &containers.GetContainerRequest{ID: engine.NewID()}); status.Code(err) != codes.NotFound {
		t.Errorf("another cgroup: %v", err)
	}
}
