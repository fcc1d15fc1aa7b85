package discovery

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/node/resolv"
)

func (n *node) putInstance(name, node, address string, port uint16) {
	i := service.Instance{Service: name, Node: node, ID: "a", Addresses: []netip.Addr{netip.MustParseAddr(address)}, Port: port, Protocol: service.TCP}
	n.put(i.Key(), i.Encode())
}

// upstream makes the network's name servers one that is down and one that knows www.example.
// It counts the queries for corebox that reach the latter.
func (n *node) upstream() *atomic.Int32 {
	leaked := new(atomic.Int32)
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		reply := new(dns.Msg).SetReply(q)
		switch question := q.Question[0]; {
		case question.Name == "www.example." && question.Qtype == dns.TypeA:
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(nodeAddress)}}
		case question.Name == "www.example.":
		case strings.HasSuffix(question.Name, ".corebox."):
			leaked.Add(1)
			fallthrough
		default:
			reply.Rcode = dns.RcodeNameError
		}
		_ = w.WriteMsg(reply)
	})
	for _, address := range []string{"10.77.0.52/32", "10.77.0.53/32"} {
		n.run("ip", "address", "replace", address, "dev", "lo")
	}
	for _, network := range []string{"udp", "tcp"} {
		started := make(chan error, 2)
		server := &dns.Server{Addr: "10.77.0.53:53", Net: network, Handler: handler, NotifyStartedFunc: func() { started <- nil }}
		go func() { started <- server.ListenAndServe() }()
		require.NoError(n.T, <-started)
		n.Cleanup(func() { require.NoError(n.T, server.Shutdown()) })
	}
	n.write(resolv.State, "DNS=10.77.0.52 10.77.0.53\n")
	require.NoError(n.T, resolv.Update(string(n.root)))
	return leaked
}

func TestDig(t *testing.T) {
	n := newNode(t)
	if got := dig("www.example"); !strings.Contains(got, "status: SERVFAIL") {
		t.Errorf("without an upstream: %s", got)
	}
	leaked := n.upstream()
	n.putInstance("web", "n1", nodeAddress, 8080)
	n.putInstance("six", "n2", "fd00::2", 80)
	n.put(service.Prefix+"web/n9/a", "not JSON")
	for i := range 100 {
		n.putInstance("big", fmt.Sprint("m", i), fmt.Sprint("10.1.0.", i), 80)
		if i < 20 {
			n.putInstance("some", fmt.Sprint("m", i), fmt.Sprint("10.1.0.", i), 80)
		}
	}
	n.awaitDig("10.1.0.99", "big.service.corebox")
	for args, want := range map[string]string{
		"web.service.corebox +short":                `^10\.77\.0\.1\n$`,
		"web.service.corebox +tcp +short":           `^10\.77\.0\.1\n$`,
		"six.service.corebox AAAA +short":           `^fd00::2\n$`,
		"web.service.corebox SRV":                   `qr aa rd ra;.*SRV\s+1 1 8080 n1\.node\.corebox\..*ADDITIONAL SECTION:\nn1\.node\.corebox\.\s+0\s+IN\s+A\s+10\.77\.0\.1`,
		"_web._tcp.service.corebox SRV +short":      `^1 1 8080 n1\.node\.corebox\.\n$`,
		"web.service.corebox AAAA":                  `status: NOERROR.*ANSWER: 0, AUTHORITY: 1.*SOA`,
		"db.service.corebox":                        `status: NXDOMAIN.*ANSWER: 0, AUTHORITY: 1.*SOA`,
		"web.service.corebox +dnssec":               `EDNS: version: 0, flags: do; udp: 1232`,
		"web.service.corebox +noedns":               `ANSWER: 1, AUTHORITY: 0, ADDITIONAL: 0`,
		"web.service.corebox +edns=1 +noednsneg":    `status: BADVERS.*EDNS: version: 0`,
		"web.service.corebox +opcode=notify":        `status: NOTIMP`,
		"web.service.corebox +header-only":          `status: FORMERR`,
		"web.service.corebox CH TXT":                `status: REFUSED`,
		"big.service.corebox +noedns +ignore":       `qr aa tc rd ra;.*rcvd: (4\d\d|50\d|51[0-2])\n`,
		"big.service.corebox +bufsize=4096 +ignore": `qr aa rd ra;.*ANSWER: 100,`,
		"big.service.corebox +bufsize=1400 +ignore": `qr aa tc rd ra;.*rcvd: 1(3[89]\d|400)\n`,
		"big.service.corebox":                       `Truncated, retrying in TCP.*ANSWER: 100,`,
		"some.service.corebox SRV +ignore":          `qr aa rd ra;.*ANSWER: 20,`, // only addresses are left out
		"www.example +short":                        `^10\.77\.0\.1\n$`,
		"www.example +tcp +short":                   `^10\.77\.0\.1\n$`,
		"missing.example":                           `status: NXDOMAIN`,
	} {
		if got := dig(strings.Fields(args)...); !regexp.MustCompile("(?s)" + want).MatchString(got) {
			t.Errorf("dig %s: want %q, got:\n%s", args, want, got)
		}
	}
	if leaked.Load() != 0 {
		t.Error("queries for the zone were forwarded")
	}
	if got := n.read(resolv.Conf); !strings.Contains(got, "\nnameserver 198.19.53.53\nnameserver 10.77.0.52\n") {
		t.Errorf("resolv.conf: %s", got)
	}

	// The store is replaced by one with lower revisions, as by a restore.
	require.NoError(t, Register(n.root, Registration{Name: "mine", Port: "1", Check: "none"}))
	n.awaitDig("^"+nodeAddress+"$", "mine.service.corebox")
	n.stopKVD()
	n.awaitDig("^"+nodeAddress+"$", "web.service.corebox")
	n.startKVD()
	n.putInstance("web", "n2", "10.77.0.2", 80)
	n.awaitDig("^10.77.0.2$", "web.service.corebox")
	n.awaitServices("mine:1 web:80")
}

func TestForwardingIsForLocalClientsOnly(t *testing.T) {
	n := newNode(t)
	n.upstream()
	other := exec.Command("unshare", "--net", "sh", "-c", "echo; exec sleep 600")
	ready, err := other.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, other.Start())
	t.Cleanup(func() { _, _ = other.Process.Kill(), other.Wait() })
	_, err = ready.Read(make([]byte, 1))
	require.NoError(t, err)
	pid := fmt.Sprint(other.Process.Pid)
	n.run("sh", "-ec", "ip link add uplink type veth peer name eth0 netns "+pid+"; ip address add "+nodeAddress+"/24 dev uplink; ip link set uplink up")
	t.Cleanup(func() { n.run("ip", "link", "delete", "uplink") })
	n.run("nsenter", "-n", "-t", pid, "sh", "-ec", "ip address add 10.77.0.9/24 dev eth0; ip link set eth0 up; ip route add default via "+nodeAddress)
	expect := func(want, server string, args ...string) {
		t.Helper()
		n.await(want, func() string {
			out, _ := exec.Command("nsenter", append([]string{"-n", "-t", pid, "dig", "+tries=1", "@" + server}, args...)...).CombinedOutput()
			return string(out)
		})
	}
	expect("connection refused", nodeAddress, "n1.node.corebox", "+tcp")
	expect("status: REFUSED", resolv.Local, "n1.node.corebox")
	expect("status: REFUSED", resolv.Local, "www.example")

	n.write(DNSFile, "ALLOW=10.77.0.8\n")
	expect("status: REFUSED", nodeAddress, "n1.node.corebox")
	n.write(DNSFile, "ALLOW=10.77.0.0/24\n")
	expect(`qr aa rd;.*ANSWER: 1`, nodeAddress, "n1.node.corebox")
	n.large(100)
	expect(`qr aa tc rd;.*rcvd: 12[0-3]\d\n`, nodeAddress, "big.service.corebox", "+bufsize=4096", "+ignore") // no fragments on the network
	expect("status: REFUSED", nodeAddress, "www.example")
	expect("status: REFUSED", nodeAddress, "www.example", "+tcp")

	n.write(DNSFile, "ALLOW=everyone\n")
	n.await(`line 1: ALLOW: "everyone" is neither`, n.report("dns"))
	expect("ANSWER: 1", nodeAddress, "n1.node.corebox")

	n.write(DNSFile, "ENABLED=no\n")
	n.await(`changes.\nnameserver 10.77.0.52`, func() string { return n.read(resolv.Conf) })
	n.await("connection refused", func() string { return dig("n1.node.corebox") })

	// Before noded starts, and only on a node that is to be in a cluster.
	n.stop()
	require.NoError(t, os.Remove(n.root.Path(DNSFile)))
	for _, want := range []bool{false, true} {
		require.NoError(t, PrepareResolver(n.root))
		if got := n.read(resolv.Conf); strings.Contains(got, resolv.Local) != want {
			t.Errorf("resolv.conf: %s", got)
		}
		n.write(local.ConfigFile, "")
	}
}
