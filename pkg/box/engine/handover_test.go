package engine_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// replica creates a container of a group's service web, which publishes its port 80 as 8080.
func (d *daemon) replica(name, number string, host netip.Addr) peer {
	config := shell("exec busybox sleep 1000")
	config.StopSignal, config.StopTimeout = "KILL", new(600)
	config.Labels = map[string]string{
		"io.corebox.group": "shop", "com.docker.compose.service": "web", "com.docker.compose.oneoff": "False", "com.docker.compose.container-number": number,
	}
	c, err := d.Create(name, container.CreateRequest{
		Config:           config,
		HostConfig:       &container.HostConfig{NetworkMode: "shop", PortBindings: network.PortMap{network.MustParsePort("80/tcp"): {{HostIP: host, HostPort: "8080"}}}},
		NetworkingConfig: &network.NetworkingConfig{EndpointsConfig: map[string]*network.EndpointSettings{"shop": {Aliases: []string{"web"}}}},
	})
	require.NoError(d.t, err)
	return peer{c, d.t}
}

// greet starts a container, which answers each line with its name.
func (d *daemon) greet(p peer) peer {
	require.NoError(d.t, d.Start(p.Container))
	var listener net.Listener
	require.NoError(d.t, p.in(func() (err error) {
		listener, err = net.Listen("tcp", ":80")
		return err
	}))
	d.t.Cleanup(func() { require.NoError(d.t, listener.Close()) })
	name := p.Record().Name
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					_, _ = fmt.Fprintln(conn, name) // the client notices
				}
				_ = conn.Close()
			}()
		}
	}()
	return p
}

func nameOn(conn net.Conn) (name string) {
	_ = conn.SetDeadline(time.Now().Add(time.Minute)) // any failure leaves the name empty
	_, _ = io.WriteString(conn, "\n")
	_, _ = fmt.Fscanln(conn, &name)
	return name
}

// nameAt returns "" if nobody answers.
func nameAt(address string) string {
	conn, err := net.DialTimeout("tcp", address, time.Minute)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close() }() // it has answered
	return nameOn(conn)
}

func TestAReplicaHandsOverItsPortsAndItsName(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "shop"})
	old, client := d.greet(d.replica("old", "1", netip.Addr{})), peerOn(t, d.Engine, "shop", nil)
	addresses := []string{"127.0.0.1:8080", "[::1]:8080"} // by NAT, and through the proxy
	expect := func(p peer) {
		t.Helper()
		for _, address := range addresses {
			require.Equal(t, p.Record().Name, nameAt(address), address)
		}
		require.Equal(t, []string{p.on("shop").IPAddress.String()}, client.resolve("web"))
		require.ErrorContains(t, d.Start(d.replica("", "2", netip.IPv4Unspecified()).Container), "port is already allocated")
	}

	bad := d.greet(d.replica("bad", "1", netip.Addr{}))
	expect(old)
	require.NoError(t, d.Stop(bad.Container, engine.Halt{}))
	next := d.greet(d.replica("next", "1", netip.Addr{}))
	d.restart()
	old.Container, next.Container, client.Container = d.named("old"), d.named("next"), d.named(client.Record().ID)
	expect(old)

	var open []net.Conn
	for _, address := range addresses {
		conn, err := net.Dial("tcp", address)
		require.NoError(t, err)
		require.Equal(t, "old", nameOn(conn))
		open = append(open, conn)
	}
	stopped := make(chan error, 1)
	go func() { stopped <- d.Stop(old.Container, engine.Halt{}) }()
	eventually(t, "the port leads to the successor", func() bool { return nameAt(addresses[0]) == "next" })
	expect(next)
	for _, conn := range open {
		select {
		case err := <-stopped:
			t.Fatal("it was stopped while it had a client:", err)
		case <-time.After(750 * time.Millisecond):
		}
		require.Equal(t, "old", nameOn(conn))
		require.NoError(t, conn.Close())
	}
	require.NoError(t, <-stopped)
	expect(next)
}

func TestOnlyNodesReachAPrivatePort(t *testing.T) {
	root := t.TempDir()
	t.Setenv("COREBOX_ROOT", root)
	require.NoError(t, os.MkdirAll(filepath.Dir(root+hostnet.NodesFile), 0o755))
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "shop"})
	first, second := neighbour(t, d.Engine, 1), neighbour(t, d.Engine, 2)
	reaches := func(from peer, address string) (reached bool) {
		require.NoError(t, from.in(func() error {
			reached = nameAt(address) != ""
			return nil
		}))
		return reached
	}
	daemon, err := net.Listen("tcp", "10.1.0.1:8080")
	require.NoError(t, err)
	require.ErrorContains(t, d.Start(d.replica("", "1", privateport.Address()).Container), "port is already allocated")
	require.NoError(t, daemon.Close())

	public := d.greet(d.replica("public", "1", netip.Addr{}))
	require.True(t, reaches(first, "10.1.0.1:8080") && reaches(first, "[fd00:1::1]:8080") && reaches(second, "10.2.0.1:8080"))
	d.greet(d.replica("private", "1", privateport.Address()))
	require.NoError(t, d.Remove(public.Container, engine.Removal{Force: true}))
	require.False(t, reaches(first, "10.1.0.1:8080"), "without a list of nodes")

	require.NoError(t, hostnet.SetNodes(root, []netip.Addr{netip.MustParseAddr("10.1.0.2"), netip.MustParseAddr("fd00:1::2")}))
	eventually(t, "a node is admitted", func() bool { return reaches(first, "10.1.0.1:8080") })
	d.restart()
	require.True(t, reaches(first, "10.1.0.1:8080"))
	require.True(t, reaches(newPeer(t, d.Engine, "", container.HostConfig{}), "10.1.0.1:8080"), "a container of this node")
	for _, address := range []string{"10.2.0.1:8080", "10.1.0.1:8080", "[fd00:2::1]:8080"} {
		require.False(t, reaches(second, address), address)
	}

	require.NoError(t, hostnet.SetNodes(root, []netip.Addr{netip.MustParseAddr("10.2.0.2")}))
	eventually(t, "a node that has joined is admitted", func() bool { return reaches(second, "10.2.0.1:8080") })
	require.False(t, reaches(first, "10.1.0.1:8080"), "a node that was removed")
}
