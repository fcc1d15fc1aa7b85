package cri

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

// direct returns a server that is called without gRPC, and a function that replaces its engine.
func direct(t *testing.T, network *CNI) (s *Server, restart func()) {
	settings := enginetest.Config(t)
	settings.Outside = network
	enginetest.Inside(t, &settings)
	s = &Server{Engine: enginetest.Open(t, settings), Network: network, Log: logrus.NewEntry(logrus.New())}
	enginetest.Load(t, s.Engine)
	t.Cleanup(func() {
		for _, c := range s.Engine.List() {
			if err := s.Engine.Remove(c, engine.Removal{Force: true}); err != nil {
				t.Error(err)
			}
		}
		_ = s.Engine.Close()
	})
	return s, func() {
		_ = s.Engine.Close()
		s.Engine = enginetest.Open(t, settings)
	}
}

func TestNetworkIsNotReadyWithoutCNI(t *testing.T) {
	s, _ := direct(t, &CNI{Config: t.TempDir(), Cache: t.TempDir(), Required: true})
	condition := func() *runtime.RuntimeCondition {
		return must[*runtime.StatusResponse](t)(s.Status(t.Context(), nil)).GetStatus().GetConditions()[1]
	}
	run := func(name string, mode runtime.NamespaceMode) error {
		config := podConfig(t)
		config.Metadata.Name = name
		config.Linux = &runtime.LinuxPodSandboxConfig{SecurityContext: &runtime.LinuxSandboxSecurityContext{NamespaceOptions: &runtime.NamespaceOption{Network: mode}}}
		_, err := s.RunPodSandbox(t.Context(), &runtime.RunPodSandboxRequest{Config: config})
		return err
	}
	if err := run("add-on", runtime.NamespaceMode_NODE); err != nil {
		t.Errorf("a pod on the host's network: %v", err)
	}
	if c, err := condition(), run("coredns", runtime.NamespaceMode_POD); c.GetStatus() || c.GetReason() != "NetworkPluginNotReady" || err == nil {
		t.Errorf("the condition is %v, and a pod gets %v", c, err)
	}
	s.Network.Required = false
	if c, err := condition(), run("old", runtime.NamespaceMode_POD); !c.GetStatus() || err != nil {
		t.Errorf("with the default bridge the condition is %v, and a pod gets %v", c, err)
	}
	s.Network.Required = true // as after an update
	if c := condition(); !c.GetStatus() {
		t.Errorf("with pods on the bridge the condition is %v", c)
	}
}

// A node without pods gets connections to its NodePorts, and has to forward them.
func TestStatusLiftsTheForwardPolicy(t *testing.T) {
	need.Root(t)
	writeFile(t, "/proc/sys/net/ipv4/ip_forward", "0")
	s, _ := direct(t, &CNI{Config: t.TempDir(), Programs: []string{"/usr/lib/cni"}, Cache: t.TempDir(), Required: true})
	drops := func() bool {
		must[*runtime.StatusResponse](t)(s.Status(t.Context(), nil))
		return slices.ContainsFunc(must[[]*nftables.Chain](t)(new(nftables.Conn).ListChainsOfTableFamily(nftables.TableFamilyIPv4)), func(c *nftables.Chain) bool {
			return c.Name == "FORWARD" && *c.Policy == nftables.ChainPolicyDrop
		})
	}
	if !drops() {
		t.Fatal("the host routes without a CNI network")
	}
	writeFile(t, filepath.Join(s.Network.Config, "10.conflist"), `{"cniVersion":"1.0.0","name":"test","plugins":[{"type":"bridge"}]}`)
	if drops() {
		t.Error("the host does not route with one")
	}
}

// recorder is a chained plugin that saves what it is given.
const recorder = `#!/bin/sh
[ "$CNI_COMMAND" = ADD ] || exit 0
/usr/bin/tee "$0.input" | /usr/bin/jq .prevResult
`

func TestCapabilitiesAndHostPorts(t *testing.T) {
	t.Setenv("PATH", strings.Join(slices.DeleteFunc(filepath.SplitList(os.Getenv("PATH")), func(dir string) bool { return strings.HasSuffix(dir, "sbin") }), ":")) // no iptables
	programs := t.TempDir()
	writeFile(t, filepath.Join(programs, "recorder"), recorder)
	network := &CNI{Config: t.TempDir(), Programs: []string{programs, "/usr/lib/cni"}, Cache: t.TempDir()}
	writeFile(t, filepath.Join(network.Config, "10.conflist"), `{"cniVersion":"1.0.0","name":"test","plugins":[
		{"type":"bridge","bridge":"pods0","isDefaultGateway":true,"hairpinMode":true,"ipam":{"type":"host-local","dataDir":"`+t.TempDir()+`","subnet":"10.27.0.0/24"}},
		{"type":"portmap","capabilities":{"portMappings":true}},
		{"type":"recorder","capabilities":{"bandwidth":true,"dns":true,"cgroupPath":true,"io.kubernetes.cri.pod-annotations":true}}]}`)
	s, restart := direct(t, network)
	ctx, config := t.Context(), podConfig(t)
	config.Annotations = map[string]string{"kubernetes.io/egress-bandwidth": "1.5M"}
	config.Linux = &runtime.LinuxPodSandboxConfig{CgroupParent: "/corebox"}
	config.PortMappings = []*runtime.PortMapping{{ContainerPort: 80, HostPort: 8087}}
	pod := must[*runtime.RunPodSandboxResponse](t)(s.RunPodSandbox(ctx, &runtime.RunPodSandboxRequest{Config: config})).GetPodSandboxId()

	var given struct{ RuntimeConfig json.RawMessage }
	must[int](t)(0, json.Unmarshal(must[[]byte](t)(os.ReadFile(filepath.Join(programs, "recorder.input"))), &given))
	for _, want := range []string{`"EgressRate":1500000`, `"cgroupPath":"/corebox"`, `"Servers":["192.0.2.1"]`, `pod-annotations":{"kubernetes.io/egress`} {
		if !strings.Contains(string(given.RuntimeConfig), want) {
			t.Errorf("the plugin got %s, without %s", given.RuntimeConfig, want)
		}
	}

	id := must[*runtime.CreateContainerResponse](t)(s.CreateContainer(ctx, &runtime.CreateContainerRequest{PodSandboxId: pod, Config: shell("web", "exec nc -ll -p 80 -e echo hello")})).GetContainerId()
	must[*runtime.StartContainerResponse](t)(s.StartContainer(ctx, &runtime.StartContainerRequest{ContainerId: id}))
	for range 2 {
		for _, address := range []string{"10.27.0.1:8087", "127.0.0.1:8087"} {
			awaitHello(t, address)
		}
		itself := must[*runtime.ExecSyncResponse](t)(s.ExecSync(ctx, &runtime.ExecSyncRequest{ContainerId: id, Cmd: []string{"sh", "-c", "sleep 1 | nc -w 20 10.27.0.1 8087"}, Timeout: 60}))
		if string(itself.GetStdout()) != "hello\n" {
			t.Errorf("at its own host port the pod hears %v", itself)
		}
		restart()
	}
	must[*runtime.StopPodSandboxResponse](t)(s.StopPodSandbox(ctx, &runtime.StopPodSandboxRequest{PodSandboxId: pod}))
	_ = must[net.Listener](t)(net.Listen("tcp4", ":8087")).Close() // the port is free
}

func awaitHello(t *testing.T, address string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err != nil {
			continue
		}
		_ = conn.SetDeadline(deadline)
		text, _ := io.ReadAll(conn)
		_ = conn.Close()
		if string(text) == "hello\n" {
			return
		}
	}
	t.Fatalf("%s does not lead to the pod", address)
}

func TestParseRate(t *testing.T) {
	for text, want := range map[string]uint64{
		"1k": 1000, "1Ki": 1024, "1.5M": 1500000, "10Mi": 10 << 20, "1e6": 1e6, "1P": 1e15, "1000.1": 1001,
		"": 0, "999": 0, "2P": 0, "-1M": 0, "1K": 0, "1Mk": 0, "10Mbit": 0, "0x1000": 0, "1/2M": 0,
	} {
		if got, ok := parseRate(text); got != want || ok != (want != 0) {
			t.Errorf("%q: %d, %v; want %d", text, got, ok, want)
		}
	}
}

// What containerd accepts is accepted, and a privileged container sees the host's cgroups.
func TestLikeContainerd(t *testing.T) {
	s, _ := direct(t, &CNI{Config: t.TempDir(), Cache: t.TempDir()})
	pod := must[*runtime.RunPodSandboxResponse](t)(s.RunPodSandbox(t.Context(), &runtime.RunPodSandboxRequest{Config: podConfig(t)})).GetPodSandboxId()
	config := shell("agent", "")
	config.Linux = &runtime.LinuxContainerConfig{
		Resources: &runtime.LinuxContainerResources{MemoryLimitInBytes: 4 << 20},
		SecurityContext: &runtime.LinuxContainerSecurityContext{Privileged: true, Capabilities: &runtime.Capability{
			AddCapabilities: []string{"FLY", "net_admin", "KILL"}, DropCapabilities: []string{"SWIM", "ALL", "KILL"},
		}},
	}
	id := must[*runtime.CreateContainerResponse](t)(s.CreateContainer(t.Context(), &runtime.CreateContainerRequest{PodSandboxId: pod, Config: config})).GetContainerId()
	host := must[*workload](t)(s.workload(id)).Host
	if !host.CgroupnsMode.IsHost() || !slices.Equal(host.CapAdd, []string{"NET_ADMIN"}) || host.Memory != 4<<20 {
		t.Errorf("cgroup namespace %q, capabilities %q, memory %d", host.CgroupnsMode, host.CapAdd, host.Memory)
	}
	must[*runtime.UpdateContainerResourcesResponse](t)(s.UpdateContainerResources(t.Context(), &runtime.UpdateContainerResourcesRequest{
		ContainerId: id, Linux: &runtime.LinuxContainerResources{MemoryLimitInBytes: 5 << 20, Unified: map[string]string{"memory.high": "4194304"}},
	}))
	if got := must[*workload](t)(s.workload(id)).More.Unified; got["memory.high"] != "4194304" {
		t.Errorf("after a resize, the settings of cgroup v2 are %v", got)
	}
}

// A node's resolver listens on port 53 of an address of its own.
func TestHostPort53LeavesTheNodesResolver(t *testing.T) {
	need.Root(t)
	lo, err := netlink.LinkByName("lo")
	require.NoError(t, err)
	alias, err := netlink.ParseAddr("198.19.53.53/32")
	require.NoError(t, err)
	require.NoError(t, netlink.AddrReplace(lo, alias))
	resolver, err := net.Listen("tcp4", "198.19.53.53:53")
	require.NoError(t, err)
	udpResolver, err := net.ListenPacket("udp4", "198.19.53.53:53")
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, errors.Join(resolver.Close(), udpResolver.Close(), netlink.AddrDel(lo, alias)))
	})

	network := &CNI{Config: t.TempDir(), Programs: []string{"/usr/lib/cni"}, Cache: t.TempDir()}
	writeFile(t, filepath.Join(network.Config, "10.conflist"), `{"cniVersion":"1.0.0","name":"test","plugins":[
		{"type":"bridge","bridge":"pods1","isDefaultGateway":true,"ipam":{"type":"host-local","dataDir":"`+t.TempDir()+`","subnet":"10.28.0.0/24"}}]}`)
	s, _ := direct(t, network)
	config := podConfig(t)
	config.PortMappings = []*runtime.PortMapping{{ContainerPort: 53, HostPort: 53}, {ContainerPort: 53, HostPort: 53, Protocol: runtime.Protocol_UDP}}
	pod, err := s.RunPodSandbox(t.Context(), &runtime.RunPodSandboxRequest{Config: config})
	require.NoError(t, err)
	server, err := s.CreateContainer(t.Context(), &runtime.CreateContainerRequest{PodSandboxId: pod.GetPodSandboxId(), Config: shell("dns", "exec nc -ll -p 53 -e echo hello")})
	require.NoError(t, err)
	_, err = s.StartContainer(t.Context(), &runtime.StartContainerRequest{ContainerId: server.GetContainerId()})
	require.NoError(t, err)
	awaitHello(t, "10.28.0.1:53")

	client, err := net.DialTimeout("tcp4", "198.19.53.53:53", time.Minute)
	require.NoError(t, err)
	require.NoError(t, resolver.(*net.TCPListener).SetDeadline(time.Now().Add(time.Minute)))
	accepted, err := resolver.Accept()
	require.NoError(t, err, "the pod has taken the resolver's connections")
	require.NoError(t, errors.Join(client.Close(), accepted.Close()))
}
