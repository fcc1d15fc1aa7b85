package cri

import (
	"context"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// serve returns a client of an engine with the image "busybox".
func serve(t *testing.T) (runtime.RuntimeServiceClient, *engine.Engine) {
	t.Helper()
	return serveWith(t, nil)
}

func serveWith(t *testing.T, network *CNI) (runtime.RuntimeServiceClient, *engine.Engine) {
	t.Helper()
	settings := enginetest.Config(t)
	if network != nil {
		settings.Outside = network
	}
	enginetest.Inside(t, &settings)
	e := enginetest.StartWith(t, settings)
	log := logrus.New()
	log.SetOutput(t.Output())
	path := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- (&Server{Engine: e, Network: network, Log: logrus.NewEntry(log)}).Serve(ctx, listener)
	}()
	conn, err := grpc.NewClient("unix://"+path, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		conn.Close()
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return runtime.NewRuntimeServiceClient(conn), e
}

// must returns an answer that has to come.
func must[T any](t *testing.T) func(answer T, err error) T {
	return func(answer T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
}

func podConfig(t *testing.T) *runtime.PodSandboxConfig {
	return &runtime.PodSandboxConfig{
		Metadata: &runtime.PodSandboxMetadata{Name: "web", Namespace: "default", Uid: "1"}, Hostname: "web-1", LogDirectory: t.TempDir(),
		DnsConfig: &runtime.DNSConfig{Servers: []string{"192.0.2.1"}, Searches: []string{"pods.example"}}, Labels: map[string]string{"app": "web"},
	}
}

func shell(name, script string) *runtime.ContainerConfig {
	return &runtime.ContainerConfig{
		Metadata: &runtime.ContainerMetadata{Name: name}, Image: &runtime.ImageSpec{Image: "busybox"}, Command: []string{"sh", "-c", script}, LogPath: name + ".log",
	}
}

// TestPod runs two containers of a pod, which share what a pod shares.
func TestPod(t *testing.T) {
	client, e := serve(t)
	ctx, config := t.Context(), podConfig(t)
	pod := must[*runtime.RunPodSandboxResponse](t)(client.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: config})).GetPodSandboxId()
	run := func(c *runtime.ContainerConfig) string {
		t.Helper()
		id := must[*runtime.CreateContainerResponse](t)(client.CreateContainer(ctx, &runtime.CreateContainerRequest{PodSandboxId: pod, Config: c, SandboxConfig: config})).GetContainerId()
		must[*runtime.StartContainerResponse](t)(client.StartContainer(ctx, &runtime.StartContainerRequest{ContainerId: id}))
		return id
	}
	exec := func(id, script string) string {
		t.Helper()
		got := must[*runtime.ExecSyncResponse](t)(client.ExecSync(ctx, &runtime.ExecSyncRequest{ContainerId: id, Cmd: []string{"sh", "-c", script}, Timeout: 20}))
		return string(got.GetStdout()) + string(got.GetStderr())
	}
	server := run(shell("server", "echo here; busybox touch /dev/shm/shared; exec busybox sleep 1000"))
	other := run(shell("other", "exec busybox sleep 1000"))
	for _, test := range []struct{ script, want string }{
		{"busybox hostname; busybox cat /etc/hostname", "web-1\nweb-1\n"},
		{"busybox cat /etc/resolv.conf", "nameserver 192.0.2.1\nsearch pods.example\n"},
		{"until [ -e /dev/shm/shared ]; do :; done; busybox ls /dev/shm", "shared\n"},
		{"busybox ps | busybox grep -c 'sleep 100[0]'", "2\n"},
		{"busybox ps -o pid,comm | busybox grep ' 1 '", "    1 pause\n"},
		{"echo bad >&2", "bad\n"},
	} {
		if got := exec(other, test.script); got != test.want {
			t.Errorf("%s: got %q, want %q", test.script, got, test.want)
		}
	}
	if networks := []string{exec(server, "busybox readlink /proc/self/ns/net"), exec(other, "busybox readlink /proc/self/ns/net")}; networks[0] != networks[1] {
		t.Errorf("two networks in one pod: %q", networks)
	}

	status := must[*runtime.PodSandboxStatusResponse](t)(client.PodSandboxStatus(ctx, &runtime.PodSandboxStatusRequest{PodSandboxId: pod}))
	if s := status.GetStatus(); s.GetState() != runtime.PodSandboxState_SANDBOX_READY || s.GetNetwork().GetIp() == "" || s.GetLabels()["app"] != "web" || len(status.GetContainersStatuses()) != 2 {
		t.Errorf("the pod is %v", status)
	}
	stats := must[*runtime.PodSandboxStatsResponse](t)(client.PodSandboxStats(ctx, &runtime.PodSandboxStatsRequest{PodSandboxId: pod})).GetStats().GetLinux()
	if stats.GetMemory().GetUsageBytes().GetValue() == 0 || stats.GetProcess().GetProcessCount().GetValue() < 3 || stats.GetNetwork().GetDefaultInterface().GetName() != "eth0" {
		t.Errorf("the pod has used %v", stats)
	}

	must[*runtime.StopPodSandboxResponse](t)(client.StopPodSandbox(ctx, &runtime.StopPodSandboxRequest{PodSandboxId: pod}))
	for _, c := range must[*runtime.ListContainersResponse](t)(client.ListContainers(ctx, &runtime.ListContainersRequest{})).GetContainers() {
		if c.GetState() != runtime.ContainerState_CONTAINER_EXITED {
			t.Errorf("after the end of the pod %s is %s", c.GetMetadata().GetName(), c.GetState())
		}
	}
	must[*runtime.RemovePodSandboxResponse](t)(client.RemovePodSandbox(ctx, &runtime.RemovePodSandboxRequest{PodSandboxId: pod}))
	if left := e.List(); len(left) > 0 {
		t.Errorf("%d containers are left", len(left))
	}
}

// TestLog puts a log aside as a kubelet does.
func TestLog(t *testing.T) {
	client, e := serve(t)
	ctx, config := t.Context(), podConfig(t)
	pod := must[*runtime.RunPodSandboxResponse](t)(client.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: config})).GetPodSandboxId()
	id := must[*runtime.CreateContainerResponse](t)(client.CreateContainer(ctx, &runtime.CreateContainerRequest{
		PodSandboxId: pod, Config: shell("talker", "echo first; busybox printf half >&2; until [ -e /go ]; do busybox sleep 0.01; done; echo second"),
	})).GetContainerId()
	must[*runtime.StartContainerResponse](t)(client.StartContainer(ctx, &runtime.StartContainerRequest{ContainerId: id}))
	log := must[*runtime.ContainerStatusResponse](t)(client.ContainerStatus(ctx, &runtime.ContainerStatusRequest{ContainerId: id})).GetStatus().GetLogPath()
	await(t, log, " stdout F first\n")
	if err := os.Rename(log, log+".1"); err != nil {
		t.Fatal(err)
	}
	must[*runtime.ReopenContainerLogResponse](t)(client.ReopenContainerLog(ctx, &runtime.ReopenContainerLogRequest{ContainerId: id}))
	must[*runtime.ExecSyncResponse](t)(client.ExecSync(ctx, &runtime.ExecSyncRequest{ContainerId: id, Cmd: []string{"busybox", "touch", "/go"}}))
	await(t, log, " stdout F second\n")
	await(t, log, " stderr P half\n")

	shown := map[string]string{} // by stream: between two pipes there is no order
	c, err := e.Find(id)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Logs(ctx, c, engine.LogQuery{Tail: -1, Follow: true}, func(l engine.Line) error {
		shown[l.Stream] += l.Log
		return nil
	}); err != nil || !maps.Equal(shown, map[string]string{"stdout": "first\nsecond\n", "stderr": "half"}) {
		t.Errorf("docker logs would show %q, %v", shown, err)
	}
}

func await(t *testing.T, file, text string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		got, err := os.ReadFile(file)
		if strings.Contains(string(got), text) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s holds %q, %v; want %q", file, got, err, text)
		}
	}
}

// TestRefused asks for what cannot be, and looks at the code of the answer.
func TestRefused(t *testing.T) {
	client, _ := serve(t)
	ctx, config := t.Context(), podConfig(t)
	pod := must[*runtime.RunPodSandboxResponse](t)(client.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: config})).GetPodSandboxId()
	create := func(change func(*runtime.ContainerConfig)) error {
		c := shell("c", "")
		c.Linux = &runtime.LinuxContainerConfig{SecurityContext: &runtime.LinuxContainerSecurityContext{}}
		change(c)
		_, err := client.CreateContainer(ctx, &runtime.CreateContainerRequest{PodSandboxId: pod, Config: c})
		return err
	}
	again := func() error {
		_, err := client.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: config})
		return err
	}
	absent := func() error {
		_, err := client.PodSandboxStatus(ctx, &runtime.PodSandboxStatusRequest{PodSandboxId: "absent"})
		return err
	}
	for name, test := range map[string]struct {
		err  error
		want codes.Code
	}{
		"a pod twice":                 {again(), codes.AlreadyExists},
		"a pod that is not there":     {absent(), codes.NotFound},
		"an image that is not there":  {create(func(c *runtime.ContainerConfig) { c.Image.Image = "absent" }), codes.NotFound},
		"a group without a user":      {create(func(c *runtime.ContainerConfig) { c.Linux.SecurityContext.RunAsGroup = &runtime.Int64Value{Value: 7} }), codes.InvalidArgument},
		"a CDI device without a kind": {create(func(c *runtime.ContainerConfig) { c.CDIDevices = []*runtime.CDIDevice{{Name: "gpu0"}} }), codes.InvalidArgument},
		"a seccomp profile that is gone": {create(func(c *runtime.ContainerConfig) {
			c.Linux.SecurityContext.Seccomp = &runtime.SecurityProfile{ProfileType: runtime.SecurityProfile_Localhost, LocalhostRef: "/absent"}
		}), codes.InvalidArgument},
	} {
		if got := status.Code(test.err); got != test.want {
			t.Errorf("%s: %v, want %v", name, test.err, test.want)
		}
	}
}

// TestCNI puts a pod on a network of Debian's plugins, and takes it off although the
// configuration has gone.
func TestCNI(t *testing.T) {
	programs := filepath.Join(t.TempDir(), "bin")
	if err := os.Symlink("/usr/lib/cni", programs); err != nil {
		t.Fatal(err)
	}
	network := &CNI{Config: t.TempDir(), Programs: []string{programs}, Cache: t.TempDir()}
	addresses := t.TempDir()
	file := filepath.Join(network.Config, "10-test.conflist")
	config := `{"cniVersion":"1.0.0","name":"test","plugins":[
		{"type":"ptp","ipam":{"type":"host-local","dataDir":"` + addresses + `","subnet":"198.51.100.0/24","routes":[{"dst":"0.0.0.0/0"}]}}]}`
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	client, _ := serveWith(t, network)
	ctx := t.Context()
	pod := must[*runtime.RunPodSandboxResponse](t)(client.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: podConfig(t)})).GetPodSandboxId()
	status := must[*runtime.PodSandboxStatusResponse](t)(client.PodSandboxStatus(ctx, &runtime.PodSandboxStatusRequest{PodSandboxId: pod}))
	if ip := status.GetStatus().GetNetwork().GetIp(); !strings.HasPrefix(ip, "198.51.100.") {
		t.Errorf("the pod's address is %q", ip)
	}
	id := must[*runtime.CreateContainerResponse](t)(client.CreateContainer(ctx, &runtime.CreateContainerRequest{PodSandboxId: pod, Config: shell("c", "busybox sleep 1000")})).GetContainerId()
	must[*runtime.StartContainerResponse](t)(client.StartContainer(ctx, &runtime.StartContainerRequest{ContainerId: id}))
	got := must[*runtime.ExecSyncResponse](t)(client.ExecSync(ctx, &runtime.ExecSyncRequest{ContainerId: id, Cmd: []string{"busybox", "ip", "-4", "-o", "addr"}}))
	if text := string(got.GetStdout()); !strings.Contains(text, "eth0    inet 198.51.100.") || !strings.Contains(text, "127.0.0.1") {
		t.Errorf("the container sees %s", text)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(programs, programs+".away"); err != nil {
		t.Fatal(err)
	}
	if _, err := client.StopPodSandbox(ctx, &runtime.StopPodSandboxRequest{PodSandboxId: pod}); err == nil {
		t.Error("the pod is off its network without the programs for that")
	}
	if err := os.Rename(programs+".away", programs); err != nil {
		t.Fatal(err)
	}
	must[*runtime.StopPodSandboxResponse](t)(client.StopPodSandbox(ctx, &runtime.StopPodSandboxRequest{PodSandboxId: pod}))
	if left, _ := filepath.Glob(addresses + "/test/198.*"); len(left) > 0 {
		t.Errorf("addresses are still taken: %q", left)
	}
	if err := os.WriteFile(file, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	answer := must[*runtime.StatusResponse](t)(client.Status(ctx, &runtime.StatusRequest{}))
	for _, c := range answer.GetStatus().GetConditions() {
		if c.GetStatus() != (c.GetType() == runtime.RuntimeReady) {
			t.Errorf("with a broken configuration %s is %v", c.GetType(), c.GetStatus())
		}
	}
}

// TestEngineStops looks whether a pod outlives its engine, and whether its log goes on.
func TestEngineStops(t *testing.T) {
	settings := enginetest.Config(t)
	enginetest.Inside(t, &settings)
	e := enginetest.Open(t, settings)
	enginetest.Load(t, e)
	ctx, config := t.Context(), podConfig(t)
	s := &Server{Engine: e}
	pod := must[*runtime.RunPodSandboxResponse](t)(s.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: config})).GetPodSandboxId()
	id := must[*runtime.CreateContainerResponse](t)(s.CreateContainer(ctx, &runtime.CreateContainerRequest{
		PodSandboxId: pod, Config: shell("talker", "until [ -e /go ]; do busybox sleep 0.01; done; echo later; exec busybox sleep 1000"),
	})).GetContainerId()
	must[*runtime.StartContainerResponse](t)(s.StartContainer(ctx, &runtime.StartContainerRequest{ContainerId: id}))
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = enginetest.Open(t, settings)
	defer e.Close()
	defer func() { // when something failed
		for _, c := range e.List() {
			e.Remove(c, engine.Removal{Force: true})
		}
	}()
	s = &Server{Engine: e}
	must[*runtime.ExecSyncResponse](t)(s.ExecSync(ctx, &runtime.ExecSyncRequest{ContainerId: id, Cmd: []string{"busybox", "touch", "/go"}}))
	await(t, filepath.Join(config.GetLogDirectory(), "talker.log"), " stdout F later\n")
	if p, err := s.pod(pod); err != nil || p.state() != runtime.PodSandboxState_SANDBOX_READY || p.addresses() == nil {
		t.Errorf("the new engine has the pod %+v, %v", p, err)
	}
	must[*runtime.RemovePodSandboxResponse](t)(s.RemovePodSandbox(ctx, &runtime.RemovePodSandboxRequest{PodSandboxId: pod}))
	if left := e.List(); len(left) > 0 {
		t.Errorf("%d containers are left", len(left))
	}
}

// TestEvents compares what is told of a pod's life with what happened.
func TestEvents(t *testing.T) {
	client, _ := serve(t)
	ctx := t.Context()
	stream, err := client.GetContainerEvents(ctx, &runtime.GetEventsRequest{})
	if err == nil {
		_, err = stream.Header()
	}
	if err != nil {
		t.Fatal(err)
	}
	pod := must[*runtime.RunPodSandboxResponse](t)(client.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: podConfig(t)})).GetPodSandboxId()
	must[*runtime.RemovePodSandboxResponse](t)(client.RemovePodSandbox(ctx, &runtime.RemovePodSandboxRequest{PodSandboxId: pod}))
	for _, want := range []runtime.ContainerEventType{
		runtime.ContainerEventType_CONTAINER_CREATED_EVENT, runtime.ContainerEventType_CONTAINER_STARTED_EVENT,
		runtime.ContainerEventType_CONTAINER_STOPPED_EVENT, runtime.ContainerEventType_CONTAINER_DELETED_EVENT,
	} {
		got, err := stream.Recv()
		if err != nil || got.GetContainerEventType() != want || got.GetContainerId() != pod {
			t.Fatalf("got %v, %v; want %v", got, err, want)
		}
	}
}

// TestUsers runs a pod whose root is nobody on the machine. It owns its files and what is
// mounted for it all the same.
func TestUsers(t *testing.T) {
	client, e := serve(t)
	ctx, config := t.Context(), podConfig(t)
	_, written := e.Folders("")
	if err := os.Chmod(filepath.Dir(filepath.Dir(written)), 0o755); err != nil { // its users look up paths below
		t.Fatal(err)
	}
	ids := []*runtime.IDMapping{{HostId: 100000, Length: 65536}}
	config.Linux = &runtime.LinuxPodSandboxConfig{SecurityContext: &runtime.LinuxSandboxSecurityContext{
		NamespaceOptions: &runtime.NamespaceOption{UsernsOptions: &runtime.UserNamespace{Uids: ids, Gids: ids}},
	}}
	pod := must[*runtime.RunPodSandboxResponse](t)(client.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: config})).GetPodSandboxId()
	c, volume := shell("c", "exec busybox sleep 1000"), t.TempDir()
	c.Mounts = []*runtime.Mount{{HostPath: volume, ContainerPath: "/volume"}}
	c.Linux = &runtime.LinuxContainerConfig{SecurityContext: &runtime.LinuxContainerSecurityContext{
		Capabilities: &runtime.Capability{AddCapabilities: []string{"SYS_ADMIN", "NET_ADMIN"}},
	}}
	id := must[*runtime.CreateContainerResponse](t)(client.CreateContainer(ctx, &runtime.CreateContainerRequest{PodSandboxId: pod, Config: c})).GetContainerId()
	must[*runtime.StartContainerResponse](t)(client.StartContainer(ctx, &runtime.StartContainerRequest{ContainerId: id}))
	for _, test := range []struct{ script, want string }{
		{"busybox tr -s ' ' </proc/self/uid_map", " 0 100000 65536\n"},
		{"busybox stat -c %u /bin/busybox /etc; busybox touch /etc/x /volume/x; busybox stat -c %u /etc/x /volume/x", "0\n0\n0\n0\n"},
		{"busybox hostname other && busybox ip link set lo down && echo may", "may\n"},
	} {
		got := must[*runtime.ExecSyncResponse](t)(client.ExecSync(ctx, &runtime.ExecSyncRequest{ContainerId: id, Cmd: []string{"sh", "-c", test.script}}))
		if out := string(got.GetStdout()) + string(got.GetStderr()); out != test.want {
			t.Errorf("%s: got %q, want %q", test.script, out, test.want)
		}
	}
	if info, err := os.Stat(filepath.Join(volume, "x")); err != nil || info.Sys().(*syscall.Stat_t).Uid != 0 {
		t.Errorf("the file in the volume is %+v, %v", info, err)
	}
}
