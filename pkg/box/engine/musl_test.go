package engine_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
	boxnet "github.com/corebox-os/corebox/pkg/box/network"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// lookupSource prints the first IPv4 address of a name, or "unknown".
const lookupSource = `#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>

int main(int argc, char **argv) {
	struct addrinfo hints = {.ai_family = AF_INET}, *found;
	if (getaddrinfo(argv[1], NULL, &hints, &found) != 0)
		return puts("unknown") < 0;
	return puts(inet_ntoa(((struct sockaddr_in *)found->ai_addr)->sin_addr)) < 0;
}
`

// withResolvConf runs the test again in new namespaces, in which boxnet too reads a text as /etc/resolv.conf. It is true only there.
func withResolvConf(t *testing.T, text string) bool {
	const mark = "ENGINETEST_RESOLV_CONF"
	if os.Getenv(mark) != "" {
		return true
	}
	file := filepath.Join(t.TempDir(), "resolv.conf")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	const script = `ip link set lo up; mount --bind $` + mark + ` /etc/resolv.conf; exec "$0" -test.v -test.run "^$1\$"`
	again := exec.Command("unshare", "--mount", "--net", "sh", "-ec", script, os.Args[0], t.Name())
	again.Env = append(os.Environ(), mark+"="+file)
	output, err := again.CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.Contains(t, string(output), "--- PASS: "+t.Name())
	return false
}

// serveOneName gives lo an address, and answers there after a delay. All other names are NXDOMAIN.
func serveOneName(t *testing.T, address, name, answer string, delay time.Duration) (stop func()) {
	require.NoError(t, exec.Command("ip", "address", "replace", address+"/32", "dev", "lo").Run())
	packets, err := net.ListenPacket("udp", address+":53")
	require.NoError(t, err)
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		time.Sleep(delay)
		reply := new(dns.Msg).SetRcode(q, dns.RcodeNameError)
		if q.Question[0].Name == name {
			reply.Rcode = dns.RcodeSuccess
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(answer)}}
		}
		_ = w.WriteMsg(reply) // the client may have taken another server's
	})
	go func() { _ = dns.ActivateAndServe(nil, packets, handler) }() // it ends with the socket
	return func() { require.NoError(t, packets.Close()) }
}

func TestMuslOnTheHostsNetworkFindsAService(t *testing.T) {
	need.Long(t)
	need.Root(t)
	need.Programs(t, "musl-gcc", "ip", "nsenter", "unshare")
	const other, service = "192.0.2.53", "db.service.corebox"
	if !withResolvConf(t, "nameserver "+boxnet.NodeResolver+"\nnameserver "+other+"\nsearch example.org\n") {
		return
	}
	program := filepath.Join(t.TempDir(), "lookup")
	compile := exec.Command("musl-gcc", "-static", "-x", "c", "-o", program, "-")
	compile.Stdin = strings.NewReader(lookupSource)
	require.NoError(t, compile.Run())
	stopNoded := serveOneName(t, boxnet.NodeResolver, service+".", "10.0.0.1", 200*time.Millisecond)
	serveOther := func() func() { return serveOneName(t, other, "www.example.org.", "192.0.2.80", 0) }
	stopOther := serveOther()

	d := newDaemon(t, enginetest.Config(t))
	onHost := func(binds ...string) *container.HostConfig {
		return &container.HostConfig{NetworkMode: "host", Binds: append(binds, program+":/lookup")}
	}
	withHostFile := container.CreateRequest{HostConfig: onHost("/etc/resolv.conf:/etc/resolv.conf")}
	require.Equal(t, "unknown", output(t, d.Engine, "/lookup "+service, withHostFile), "the other server must be the faster one")

	c := start(t, d.Engine, "alpine", container.CreateRequest{Config: shell("exec sleep 600"), HostConfig: onHost()})
	pid := c.Record().PID
	lookUp := func(name string) string {
		printed, err := exec.Command("nsenter", "--mount", "--root", "--target", strconv.Itoa(pid), "/lookup", name).CombinedOutput()
		require.NoError(t, err, "%s", printed)
		return strings.TrimSpace(string(printed))
	}
	require.Equal(t, "10.0.0.1", lookUp(service))
	require.Equal(t, "10.0.0.1", output(t, d.Engine, "/lookup "+service, container.CreateRequest{HostConfig: onHost()}))
	require.Equal(t, "10.0.0.1", lookUp(service), "after the end of another container")

	stopOther() // it has port 53 of this host
	ports := network.PortMap{network.MustParsePort("53/udp"): {{HostPort: "53"}}}
	publisher := start(t, d.Engine, "dns", container.CreateRequest{Config: shell("exec sleep 600"), HostConfig: &container.HostConfig{PortBindings: ports}})
	require.Equal(t, "10.0.0.1", lookUp(service), "beside a published port 53")
	require.NoError(t, d.Remove(publisher, engine.Removal{Force: true}))
	defer serveOther()()

	d.stop()
	require.Equal(t, "10.0.0.1", lookUp(service), "while boxd is down")
	d.start()
	require.Equal(t, "10.0.0.1", lookUp(service), "under the next boxd")
	stopNoded()
	require.Equal(t, "192.0.2.80", lookUp("www"), "while noded is down, and with the search domain")

	require.NoError(t, d.Remove(d.named("alpine"), engine.Removal{Force: true}))
	freed, err := net.ListenPacket("udp", boxnet.Resolver+":53")
	require.NoError(t, err, "the server must end with its last container")
	require.NoError(t, freed.Close())
}
