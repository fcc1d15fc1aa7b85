//go:build full

package firewall_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// TestWireGuard has the manual's rules on the server of a real tunnel. The client's rules allow
// nothing of it, because the client only connects.
func TestWireGuard(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t)
	server, client := addHost(t, c), addHost(t, c)
	server.serve(5432)
	client.serve(5432)
	server.load("allow udp 51820\nallow all on wg0\n")
	client.load("allow tcp 22\n")
	const keygen = "umask 077; wg genkey | tee wireguard.key | wg pubkey"
	serverKey, clientKey := server.sh(keygen), client.sh(keygen)
	server.tunnel(1, "listen-port 51820 peer "+clientKey)
	client.tunnel(2, "peer "+serverKey+" endpoint 10.77.0.1:51820")

	client.reaches("tcp 10.99.0.1:5432", "udp 10.99.0.1:5432")
	client.isDroppedBy(server, "tcp 10.77.0.1:5432")
	server.isDroppedBy(client, "tcp 10.99.0.2:5432")

	server.load("allow udp 51820\n")
	client.isDroppedBy(server, "tcp 10.99.0.1:5432")
}

// tunnel runs wg0 with the address 10.99.0.n. The daemon has its control socket in a /run of its own.
func (h host) tunnel(n int, settings string) {
	h.t.Helper()
	script := fmt.Sprintf(`mount -t tmpfs tmpfs /run
		(
			until wg set wg0 private-key wireguard.key %s allowed-ips 10.99.0.0/24; do kill -0 $$; sleep 0.1; done
			ip address add 10.99.0.%d/24 dev wg0
			ip link set wg0 up
		) &
		exec wireguard-go --foreground wg0`, settings, n)
	require.NoError(h.t, h.Start(h.Command("unshare", "--mount", "sh", "-ec", script)))
	h.await("ip link show wg0", ",UP")
}
