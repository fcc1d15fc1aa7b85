package firewall_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/applets/node/kvd"
	"github.com/corebox-os/corebox/applets/node/nodectl"
	"github.com/corebox-os/corebox/applets/node/noded"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/firewall"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestMain(m *testing.M) {
	table := cli.Table{{Name: "kvd", Main: kvd.Main}, {Name: "nodectl", Main: nodectl.Main}, {Name: "noded", Main: noded.Main}}
	clustertest.Main(m, append(table, engineApplets()...))
}

// A host is a network namespace. The nth has the addresses 10.77.0.n and fd77::n.
type host struct {
	*clustertest.Node
	t *testing.T
}

func addHost(t *testing.T, c *clustertest.Cluster) host {
	h := host{c.Add(), t}
	h.sh(fmt.Sprintf("ip address add fd77::%d/64 dev eth0 nodad", len(c.Nodes)))
	return h
}

func (h host) sh(script string) string {
	h.t.Helper()
	return h.MustRun("sh", "-ec", script)
}

// load does what corebox-firewall.service does.
func (h host) load(text string) {
	h.t.Helper()
	h.WriteFile(rules.File, text)
	h.MustRun("nodectl", "firewall", "load")
}

// says checks the output of a command, with its error. Runs of spaces count as one.
func (h host) says(command string, wants ...string) {
	h.t.Helper()
	require.NoError(h.t, h.lacks(command, wants))
}

func (h host) await(command string, wants ...string) {
	h.t.Helper()
	clustertest.Eventually(h.t, func() error { return h.lacks(command, wants) })
}

func (h host) lacks(command string, wants []string) error {
	output, err := h.Run("sh", "-c", command)
	got := strings.Join(strings.Fields(fmt.Sprint(output, " ", err)), " ")
	for _, want := range wants {
		if !strings.Contains(got, want) {
			return fmt.Errorf("%s on %s: no %q in:\n%s\n%v", command, h.Name, want, output, err)
		}
	}
	return nil
}

func (h host) status() (s firewall.Status) {
	h.t.Helper()
	require.NoError(h.t, h.Do(func() (err error) {
		s, err = firewall.Host{Root: string(h.Root)}.Status()
		return err
	}))
	return s
}

func (h host) dropped() uint64 {
	h.t.Helper()
	all := h.status().Rules
	return all[len(all)-1].Packets
}

// serve echoes on TCP and UDP ports of both families.
func (h host) serve(ports ...int) {
	h.t.Helper()
	for _, port := range ports {
		for _, family := range []string{"4", "6"} {
			require.NoError(h.t, h.Do(func() error { return h.echoTCP("tcp"+family, port) }))
			require.NoError(h.t, h.Do(func() error { return h.echoUDP("udp"+family, port) }))
		}
	}
}

func (h host) echoTCP(network string, port int) error {
	listener, err := net.ListenTCP(network, &net.TCPAddr{Port: port})
	if err != nil {
		return err
	}
	h.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.AcceptTCP()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = conn.Close() }()
				for buffer := make([]byte, 1); ; _, _ = conn.Write(buffer) {
					if _, err := conn.Read(buffer); err != nil {
						return
					}
				}
			}()
		}
	}()
	return nil
}

func (h host) echoUDP(network string, port int) error {
	conn, err := net.ListenUDP(network, &net.UDPAddr{Port: port})
	if err != nil {
		return err
	}
	h.t.Cleanup(func() { _ = conn.Close() })
	go func() {
		buffer := make([]byte, 8<<10)
		for {
			size, from, err := conn.ReadFromUDP(buffer)
			if err != nil {
				return
			}
			_, _ = conn.WriteToUDP(buffer[:size], from) // the client sends again
		}
	}()
	return nil
}

// exchange sends a message to a target such as "tcp 10.77.0.1:22", and waits for a response.
// Datagrams are large enough to be fragmented.
func (h host) exchange(target string, limit time.Duration) error {
	network, address, _ := strings.Cut(target, " ")
	return h.Do(func() error {
		conn, err := net.DialTimeout(network, address, limit)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		size := 1
		if network == "udp" {
			size = 4000
		}
		return roundTrip(conn, size, limit)
	})
}

func roundTrip(conn net.Conn, size int, limit time.Duration) error {
	if err := conn.SetDeadline(time.Now().Add(limit)); err != nil {
		return err
	}
	message := make([]byte, size)
	if _, err := conn.Write(message); err != nil {
		return err
	}
	_, err := conn.Read(message)
	return err
}

func (h host) reaches(targets ...string) {
	h.t.Helper()
	for _, target := range targets {
		clustertest.Eventually(h.t, func() error { return h.exchange(target, 3*time.Second) })
	}
}

// isDroppedBy proves a drop by the server's counter, so that it need not wait for a timeout.
func (h host) isDroppedBy(server host, targets ...string) {
	h.t.Helper()
	for _, target := range targets {
		before := server.dropped()
		clustertest.Eventually(h.t, func() error {
			err := h.exchange(target, 50*time.Millisecond)
			if err == nil || errors.Is(err, syscall.ECONNREFUSED) {
				h.t.Fatalf("%s got through to %s: %v", h.Name, target, err)
			}
			if server.dropped() == before {
				return fmt.Errorf("%s has not counted a drop of %s: %w", server.Name, target, err)
			}
			return nil
		})
	}
}

func (h host) has(path string) bool {
	_, err := os.Stat(h.Root.Path(path))
	return err == nil
}

func butane(path, text string) string {
	quoted, _ := json.Marshal(text)
	return fmt.Sprintf("variant: fcos\nversion: 1.5.0\nstorage: {files: [{path: %s, contents: {inline: %s}}]}\n", path, quoted)
}
