package vm_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// echoServer returns the loopback port of a server that responds with the request's path.
// Only the closing of the connection ends a response.
func echoServer(t *testing.T) int {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Transfer-Encoding", "identity")
		if _, err := fmt.Fprint(w, r.URL.Path); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().(*net.TCPAddr).Port
}

// leaseDNS runs a DHCP server on the node, since QEMU's names no DNS server to a restricted
// guest, and waits for resolv.conf and the host name to follow the lease. The client has the image's settings.
const leaseDNS = `set -e
mkdir -p /run/systemd/network
cd /run/systemd/network
printf '[NetDev]\nName=server\nKind=veth\n[Peer]\nName=client\n' > 10-test.netdev
printf '[Match]\nName=server\n[Network]\nAddress=192.0.2.1/24\nDHCPServer=yes\n[DHCPServer]\nDNS=192.0.2.53\nEmitRouter=no\nPersistLeases=no\nSendOption=12:string:leased\n' > 10-test-server.network
{ printf '[Match]\nName=client\n'; sed -n '/^\[Network\]/,$p' /usr/lib/systemd/network/80-ethernet.network; } > 10-test-client.network
systemctl restart systemd-networkd
timeout 300 sh -c 'until grep -x "nameserver 192.0.2.53" /etc/resolv.conf; do sleep 0.5; done'
timeout 300 sh -c 'until hostname | grep -x leased; do sleep 0.5; done'
rm 10-test*
ip link delete server
timeout 300 sh -c 'while ls /run/systemd/netif/leases/* | xargs grep -q leased; do sleep 0.5; done'
systemctl start corebox-hostname
hostname corebox
`

// network checks DHCP, and that the guest reaches the echo server through Config.Servers alone.
func (n *node) network(server int) {
	if address := n.run("ip -br addr"); !strings.Contains(address, "10.0.2.15/24") {
		n.t.Error(address)
	}
	if got := n.run("for i in 1 2 3; do curl -sS --max-time 120 http://" + vm.HostAddress + "/$i; done"); got != "/1/2/3" {
		n.t.Errorf("three connections to the test's server returned %q", got)
	}
	if got, err := n.try(fmt.Sprintf("curl -sS --max-time 5 http://10.0.2.2:%d/open", server)); err == nil {
		n.t.Errorf("the guest reached the host's loopback interface: %s", got)
	}
	n.pipe([]byte(leaseDNS), "become sh")
}
