package engine_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/daemonconfig"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestToolsFindAContainerOnTheHost(t *testing.T) {
	e := enginetest.Start(t)
	c := stubborn(t, e, 0)
	r := c.Record()
	read := func(path string) string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(text)
	}
	require.Contains(t, read(fmt.Sprintf("/proc/%d/cgroup", r.PID)), "/docker-"+r.ID+".scope\n")
	require.Contains(t, read(fmt.Sprintf("/proc/%d/mountinfo", r.PID)), "/docker/containers/"+r.ID+"/hostname /etc/hostname ")
	mountID := filepath.Join(e.Root(), "image/overlay2/layerdb/mounts", r.ID, "mount-id")
	_, err := os.Stat(filepath.Join(e.Root(), "overlay2", read(mountID), "diff") + "/")
	require.NoError(t, err)

	settings := daemonconfig.New()
	settings.Engine.Root = e.Root()
	require.NoError(t, settings.Load(os.DevNull), "it must not look like dockerd's data root")

	require.NoError(t, e.Remove(c, engine.Removal{Force: true}))
	require.NoDirExists(t, filepath.Dir(mountID))
	require.NoDirExists(t, filepath.Join(e.Root(), "docker/containers", r.ID))
}

func TestBindOfTheDataRootFollowsTheHost(t *testing.T) {
	e := enginetest.Start(t)
	for bind, want := range map[string]mount.Propagation{
		e.Root() + "/volumes:/v": mount.PropagationRSlave, "/:/host": mount.PropagationRSlave,
		"/:/host:ro": mount.PropagationRPrivate, e.Root() + "x:/v": mount.PropagationRPrivate,
	} {
		require.Equal(t, want, create(t, e, nil, container.HostConfig{Binds: []string{bind}}).Record().Mounts[0].Propagation, bind)
	}
	_, err := e.Create("", container.CreateRequest{Config: shell("true"), HostConfig: &container.HostConfig{Binds: []string{e.Root() + ":/v:private"}}})
	require.ErrorContains(t, err, "rslave")
}

// The entrypoints of kind and k3d move the DNS server to the gateway's address in this way.
func TestDNSSurvivesEditsWithIptables(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "nodes"})
	node := newPeer(t, d.Engine, "node", container.HostConfig{NetworkMode: "nodes"})
	gateway := node.on("nodes").Gateway
	iptables := func(script string) {
		out, err := exec.Command("nsenter", "--net="+d.Sandbox(new(node.Record())), "sh", "-ec", script).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	iptables(strings.ReplaceAll("iptables-nft-save | sed 's/-d 127.0.0.11/-d GW/; s/--to-source :53/--to-source GW:53/' | iptables-nft-restore", "GW", gateway.String()))
	for _, protocol := range []string{"udp", "tcp"} {
		require.NoError(t, node.in(asking(protocol, at(gateway, 53), "node", long)))
	}

	old := d.boxnet()
	require.NotZero(t, old)
	require.NoError(t, unix.Kill(old, unix.SIGKILL))
	require.Eventually(t, func() bool {
		return d.boxnet() != old && node.in(asking("udp", at(gateway, 53), "node", brief)) == nil
	}, time.Minute, 10*time.Millisecond)

	iptables("iptables-nft -t nat -F")
	require.NoError(t, node.in(asking("udp", "127.0.0.11:53", "node", long)))
}
