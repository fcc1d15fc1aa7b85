package cri

import (
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// TestMain gives the tests a namespaceDir of their own. The programs that they start inherit the mark.
func TestMain(m *testing.M) {
	const mark = "CRI_TEST_MOUNTS"
	if os.Getenv(mark) == "" && os.Getuid() == 0 {
		const inside = `mkdir -p "$0"; mount -t tmpfs tmpfs "$0"; mount --make-rshared /; exec "$@"`
		command := append([]string{"env", mark + "=own", "unshare", "--mount", "sh", "-ec", inside, namespaceDir}, os.Args...)
		log.Fatal(syscall.Exec("/usr/bin/env", command, os.Environ()))
	}
	enginetest.Main(m)
}

// witness is a plugin that records the path and the inode of each namespace that it is given.
const witness = `#!/bin/sh
echo "$CNI_COMMAND $CNI_NETNS $(stat -c %i "$CNI_NETNS")" >>"$0.calls"
[ ! -e "$0.fails" ] || [ "$CNI_COMMAND" != ADD ] || exit 1
[ "$CNI_COMMAND" != ADD ] || echo '{"cniVersion":"1.0.0","ips":[{"address":"10.244.1.2/24"}]}'
`

func witnessed(t *testing.T) (s *Server, restart func(), plugin string) {
	plugin = filepath.Join(t.TempDir(), "witness")
	writeFile(t, plugin, witness)
	network := &CNI{Config: t.TempDir(), Programs: []string{filepath.Dir(plugin)}, Cache: t.TempDir()}
	writeFile(t, filepath.Join(network.Config, "10.conflist"), `{"cniVersion":"1.0.0","name":"pods","plugins":[{"type":"witness"}]}`)
	s, restart = direct(t, network)
	return s, restart, plugin
}

func startPod(t *testing.T, s *Server, name string) *pod {
	config := podConfig(t)
	config.Metadata.Name = name
	response, err := s.RunPodSandbox(t.Context(), &runtime.RunPodSandboxRequest{Config: config})
	require.NoError(t, err)
	p, err := s.pod(response.GetPodSandboxId())
	require.NoError(t, err)
	return p
}

func stopPod(t *testing.T, s *Server, p *pod) {
	_, err := s.StopPodSandbox(t.Context(), &runtime.StopPodSandboxRequest{PodSandboxId: p.ID})
	require.NoError(t, err)
}

func inodeOf(t *testing.T, path string) string {
	var info syscall.Stat_t
	require.NoError(t, syscall.Stat(path, &info))
	return strconv.FormatUint(info.Ino, 10)
}

func (p *pod) ownNamespace() string { return "/proc/" + strconv.Itoa(p.PID) + "/ns/net" }

func requireNoNames(t *testing.T) {
	t.Helper()
	left, err := os.ReadDir(namespaceDir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestAddonsFindThePodsNamespace(t *testing.T) {
	s, _, plugin := witnessed(t)
	// As Istio's agent, this container mounts the directory BEFORE the other pod exists.
	config := shell("agent", "exec sleep 1000")
	config.Mounts = []*runtime.Mount{{HostPath: "/var/run/netns", ContainerPath: "/host/var/run/netns", Propagation: runtime.MountPropagation_PROPAGATION_HOST_TO_CONTAINER}}
	addon := startPod(t, s, "addon")
	agent, err := s.CreateContainer(t.Context(), &runtime.CreateContainerRequest{PodSandboxId: addon.ID, Config: config})
	require.NoError(t, err)
	_, err = s.StartContainer(t.Context(), &runtime.StartContainerRequest{ContainerId: agent.GetContainerId()})
	require.NoError(t, err)

	web := startPod(t, s, "web")
	path, inode := "/var/run/netns/cni-"+web.ID, inodeOf(t, web.ownNamespace())
	seen, err := s.ExecSync(t.Context(), &runtime.ExecSyncRequest{ContainerId: agent.GetContainerId(), Cmd: []string{"busybox", "stat", "-c", "%i", "/host" + path}, Timeout: 60})
	require.NoError(t, err)
	require.Equal(t, inode, strings.TrimSpace(string(seen.GetStdout())))

	stopPod(t, s, web)
	stopPod(t, s, addon)
	calls, err := os.ReadFile(plugin + ".calls")
	require.NoError(t, err)
	require.Contains(t, string(calls), "ADD "+path+" "+inode+"\nDEL "+path+" "+inode+"\n")
	requireNoNames(t)

	writeFile(t, plugin+".fails", "")
	refused := podConfig(t)
	refused.Metadata.Name = "refused"
	_, err = s.RunPodSandbox(t.Context(), &runtime.RunPodSandboxRequest{Config: refused})
	require.ErrorContains(t, err, "cannot attach")
	requireNoNames(t)
}
