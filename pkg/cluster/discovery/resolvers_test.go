package discovery

import (
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// large registers a service that needs more than 1,232 bytes, on a subnet of the node's.
func (n *node) large(size int) {
	for i := range size {
		n.putInstance("big", fmt.Sprint("m", i), fmt.Sprint("10.78.0.", 2+i), 8080)
	}
	n.awaitDig(fmt.Sprintf(`10\.78\.0\.%d\b`, 1+size), "big.service.corebox")
}

func TestHAProxyFindsEveryInstance(t *testing.T) {
	need.Programs(t, "/usr/sbin/haproxy")
	n := newNode(t)
	n.large(100)
	n.write("/haproxy.cfg", `global
  stats socket `+n.root.Path("/stats")+`
defaults
  timeout connect 5s
  timeout client 5s
  timeout server 5s
resolvers corebox
  nameserver noded `+resolv.Local+`:53
  accepted_payload_size 16384
backend a
  server-template s 110 big.service.corebox:8080 resolvers corebox resolve-prefer ipv4 init-addr none
backend srv
  server-template s 110 _big._tcp.service.corebox resolvers corebox resolve-prefer ipv4 init-addr none
`)
	haproxy := exec.Command("/usr/sbin/haproxy", "-db", "-q", "-f", n.root.Path("/haproxy.cfg"))
	haproxy.Stderr = t.Output()
	require.NoError(t, haproxy.Start())
	t.Cleanup(func() { _, _ = haproxy.Process.Kill(), haproxy.Wait() })
	for _, backend := range []string{"a", "srv"} {
		n.await("^100 servers$", func() string {
			conn, err := net.Dial("unix", n.root.Path("/stats"))
			if err != nil {
				return err.Error()
			}
			defer func() { _ = conn.Close() }()
			_, _ = fmt.Fprintln(conn, "show servers state", backend) // the count shows a failure
			state, _ := io.ReadAll(conn)
			return fmt.Sprint(strings.Count(string(state), " 10.78.0."), " servers")
		})
	}
}

func TestGlibcFindsAndSpreads(t *testing.T) {
	n := newNode(t)
	n.large(100)
	n.run("sh", "-ec", "ip link add near type bridge; ip address add 10.78.0.1/24 dev near; ip link set near up")
	t.Cleanup(func() { n.run("ip", "link", "delete", "near") })
	n.write("/resolv.conf", "nameserver "+resolv.Local+"\n")
	// distinct counts the addresses in what a script prints.
	distinct := func(script string) int {
		output := n.run("unshare", "--mount", "sh", "-ec", `mount --bind "$0" /etc/resolv.conf; `+script, n.root.Path("/resolv.conf"))
		seen := map[string]bool{}
		for line := range strings.Lines(output) {
			seen[strings.Fields(line)[0]] = true
		}
		return len(seen)
	}
	if got := distinct("getent ahostsv4 big.service.corebox"); got != 100 {
		t.Errorf("getaddrinfo returns %d of 100 addresses", got)
	}
	const firsts = "for i in $(seq 40); do getent ahostsv4 %s | sed -n 1p; done"
	if got := distinct(fmt.Sprintf(firsts, "big.any.corebox")); got < 15 {
		t.Errorf("40 lookups of one instance chose only %d", got)
	}
	n.await("NXDOMAIN", func() string { return dig("absent.any.corebox") })
	n.await("NOERROR.*ANSWER: 0", func() string { return dig("big.any.corebox", "AAAA") })
}

func TestPipelinedQueries(t *testing.T) {
	newNode(t)
	conn, err := dns.Dial("tcp", resolv.Local+":53")
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	const queries = 300
	for range queries {
		require.NoError(t, conn.WriteMsg(new(dns.Msg).SetQuestion("n1.node.corebox.", dns.TypeA)))
	}
	for i := range queries {
		if reply, err := conn.ReadMsg(); err != nil || len(reply.Answer) != 1 {
			t.Fatalf("response %d: %v, %v", i, reply, err)
		}
	}
}
