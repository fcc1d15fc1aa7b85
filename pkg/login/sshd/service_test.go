package sshd

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/login/lockout/survey"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A serviceHost has the address 10.0.0.5, in a network namespace that only the test's thread is in.
type serviceHost struct {
	t    *testing.T
	root string
	link netlink.Link
	d    *daemon
	s    *Server
}

func newServiceHost(t *testing.T) *serviceHost {
	need.Root(t)
	runtime.LockOSThread() // the thread ends with the test
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	h := &serviceHost{t: t, root: t.TempDir(), link: &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "eth0", Flags: net.FlagUp}}, d: new(daemon)}
	require.NoError(t, netlink.LinkAdd(h.link))
	h.addAddress("10.0.0.5/24")
	h.write("etc/passwd", "core:x:1000:1000::/home/core:/bin/sh\n")
	h.write("etc/group", "core:x:1000:\n")
	h.write("etc/shadow", "core:*:::::::\n")
	h.write("etc/ssh/authorized_keys.d/core", "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDtqJ7zOtqQtYqOo0CpvDXNlMhV3HeJDpjrASKGLWdop\n")
	t.Cleanup(func() { h.d.closeExcept(nil) })
	return h
}

func (h *serviceHost) addAddress(text string) {
	address, err := netlink.ParseAddr(text)
	require.NoError(h.t, err)
	require.NoError(h.t, netlink.AddrAdd(h.link, address))
}

func (h *serviceHost) write(name, text string) {
	file := filepath.Join(h.root, name)
	require.NoError(h.t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(h.t, os.WriteFile(file, []byte(text), 0o755))
}

// restart takes the steps of the applet and of Run, and returns state.
func (h *serviceHost) restart(config string) string {
	h.d.closeExcept(nil)
	h.write("etc/ssh/sshd_config", config)
	s := &Server{Root: h.root, HostKeys: h.root + "/keys", Log: logrus.New()}
	s.Log.SetOutput(io.Discard)
	_, err := s.ConfigureService("")
	require.NoError(h.t, err, config)
	h.d = &daemon{lobby: newLobby(s), listeners: map[sshconfig.Endpoint]net.Listener{}}
	h.s, err = h.d.start(h.t.Context(), s)
	require.NoError(h.t, err, config)
	return h.state()
}

// state returns the open addresses, and whether the node's health check fails.
func (h *serviceHost) state() string {
	h.s.announce(h.t.Context())
	var open []string
	for e := range h.d.listeners {
		open = append(open, e.Address)
	}
	_, err := os.Stat(filepath.Join(h.root, checkFile))
	return fmt.Sprint(open, err == nil)
}

func TestARestartKeepsTheWayIn(t *testing.T) {
	h := newServiceHost(t)
	require.Equal(t, "[:22] false", h.restart(""))
	busy, err := net.Listen("tcp", ":8080")
	require.NoError(t, err)
	defer func() { _ = busy.Close() }()
	for _, bad := range []string{"ListenAddress 127.0.0.1", "Port x", "Port 8080", "ListenAddress 127.0.0.1\nListenAddress 10.0.0.5:8080", "AllowUsers cor", "ListenAddress 10.0.0.6"} {
		require.Equal(t, "[:22] true", h.restart(bad), bad)
	}
	h.addAddress("10.0.0.6/24")
	ctx, cancel := context.WithTimeout(t.Context(), 30*retryInterval)
	defer cancel()
	h.s = h.d.awaitChange(ctx, h.s, nil)
	require.Equal(t, "[10.0.0.6:22] false", h.state())

	h.write("etc/corebox/allow-lockout", "")
	require.Equal(t, "[127.0.0.1:22] false", h.restart("ListenAddress 127.0.0.1"))
}

func TestTheCheckBeforeAReloadRefusesAPortInUse(t *testing.T) {
	h := newServiceHost(t)
	h.write("usr/lib/corebox/image", "")
	h.restart("")
	busy, err := net.Listen("tcp", ":8080")
	require.NoError(t, err)
	defer func() { _ = busy.Close() }()
	check := func(config string) error {
		h.write("etc/ssh/sshd_config", config)
		_, err := (&Server{Root: h.root}).Check()
		return err
	}
	require.NoError(t, check("ListenAddress 10.0.0.5:22"))
	require.NoError(t, check("Port 2222"))
	require.ErrorContains(t, check("Port 22\nPort 8080"), "another program has the port 8080")
}

func TestOnlyANewNodeListensBeyondItsSettings(t *testing.T) {
	const config = "Port 2222\nListenAddress 10.8.0.1"
	upgraded := newServiceHost(t)
	for range 2 {
		require.Equal(t, "[10.8.0.1:2222] false", upgraded.restart(config))
	}
	created := newServiceHost(t)
	created.write("run/systemd/first-boot", "")
	require.Equal(t, "[:2222] true", created.restart(config))
}

func TestSSHThatAnUpgradeFindsClosedIsRecorded(t *testing.T) {
	h := newServiceHost(t)
	for _, step := range []struct {
		allowed   int
		wasClosed bool
	}{{80, true}, {80, true}, {22, false}, {80, false}} {
		h.write(survey.LoadedFile, fmt.Sprintf(`[{"origin": {"line": 1}, "protocols": [6], "ports": [{"first": %d, "last": %[1]d}]}]`, step.allowed))
		h.restart("")
		require.Equal(t, step.wasClosed, survey.ReadRecord(h.root).WasClosed, step)
	}
}

func TestTheFirewallIsToldOfAMove(t *testing.T) {
	h := newServiceHost(t)
	h.write("usr/bin/nodectl", "#!/bin/sh\necho \"$*\" >"+h.root+"/called\n")
	allow := func(port int) {
		h.write(survey.LoadedFile, fmt.Sprintf(`[{"origin": {"line": 1}, "protocols": [6], "ports": [{"first": %d, "last": %[1]d}]}]`, port))
	}
	ports := func() string {
		var all [][]uint16
		for _, move := range survey.ReadRecord(h.root).Ports {
			all = append(all, move.Ports)
		}
		return fmt.Sprint(all)
	}
	allow(22)
	h.restart("")
	require.Equal(t, "[:2222] false", h.restart("Port 2222"))
	called, err := os.ReadFile(h.root + "/called")
	require.NoError(t, err)
	require.Equal(t, "firewall follow-sshd\n", string(called))

	h.restart("ListenAddress 10.0.0.99:23")
	require.Equal(t, "[[22] [2222]]", ports())
	allow(23) // the firewall's files have moved too
	h.restart("ListenAddress 10.0.0.99:23")
	require.Equal(t, "[[22] [2222] [23] [2222]]", ports())
}
