//go:build full

package bench

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	access "github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

const local = resolv.Local + ":53"

var peers = flag.String("peers", "", "the `directory` with coredns and etcd")

func dialDNS(b *testing.B, n *node, address string) net.Conn {
	var conn net.Conn
	clustertest.Eventually(b, func() (err error) { // until noded has added its address
		conn, err = n.Dial(b.Context(), "udp", address)
		return err
	})
	b.Cleanup(func() { _ = conn.Close() })
	return conn
}

func query(name string) *dns.Msg {
	return new(dns.Msg).SetQuestion(name+".service.corebox.", dns.TypeA)
}

// awaitName polls until a service has an address, or is NXDOMAIN.
func awaitName(b *testing.B, conn net.Conn, name string, exists bool) {
	for began := time.Now(); time.Since(began) < 2*time.Minute; time.Sleep(500*time.Microsecond + time.Since(began)/200) {
		reply, _, err := new(dns.Client).ExchangeWithConn(query(name), &dns.Conn{Conn: conn})
		if err == nil && (exists && len(reply.Answer) > 0 || !exists && reply.Rcode == dns.RcodeNameError) {
			return
		}
	}
	b.Fatalf("%s at %s: timed out waiting for exists=%v", name, conn.RemoteAddr(), exists)
}

// load keeps 16 queries for random services in flight, checks every answer, and returns their number.
func load(b *testing.B, n *node, address string, duration time.Duration) int64 {
	queries := make([][]byte, catalogSize)
	for i := range queries {
		var err error
		queries[i], err = query(fmt.Sprint("s", i)).Pack()
		require.NoError(b, err)
	}
	var answered atomic.Int64
	var clients sync.WaitGroup
	end := time.Now().Add(duration)
	for range 16 {
		conn := dialDNS(b, n, address)
		require.NoError(b, conn.SetDeadline(end.Add(10*time.Second)))
		clients.Go(func() {
			for reply := make([]byte, 512); time.Now().Before(end); answered.Add(1) {
				i := rand.N(catalogSize)
				_, sendErr := conn.Write(queries[i])
				size, err := conn.Read(reply)
				if err := errors.Join(sendErr, err); err != nil || !bytes.HasSuffix(reply[:size], catalogAddress(i).AsSlice()) {
					b.Errorf("%s answered s%d with %x: %v", address, i, reply[:size], err)
					return
				}
			}
		})
	}
	clients.Wait()
	return answered.Load()
}

func startPeer(b *testing.B, n *node, program string, args ...string) int {
	cmd := n.Command(append([]string{*peers + "/" + program}, args...)...)
	require.NoError(b, n.Start(cmd))
	b.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	return cmd.Process.Pid
}

// BenchmarkRate compares noded with CoreDNS. That gets a store of one local member, its best
// case, and is measured on both etcd and kvd; the faster counts.
func BenchmarkRate(b *testing.B) {
	n := start(b, 1).Nodes[0]
	etcd := startPeer(b, n, "etcd", "--data-dir", "etcd", "--listen-client-urls", "http://127.0.0.1:3379", "--advertise-client-urls", "http://127.0.0.1:3379", "--listen-peer-urls", "http://127.0.0.1:3380")
	type server struct {
		name, address string
		pids          []int
		rates         []float64
		cpu           time.Duration
		answers       int64
	}
	servers := []*server{{name: "noded", address: local, pids: []int{n.Pid("noded"), n.Pid("kvd")}}}
	for i, store := range []struct {
		name, url string
		pid       int
	}{{"etcd", "http://127.0.0.1:3379", etcd}, {"kvd", "http://127.0.0.1:2379", n.Pid("kvd")}} {
		client := n.Client(access.Access{Endpoints: []string{store.url}})
		clustertest.Eventually(b, func() error {
			ctx, cancel := context.WithTimeout(b.Context(), 5*time.Second)
			defer cancel()
			_, err := client.Get(ctx, "/")
			return err
		})
		putAll(b, client, func(i int) (string, string) {
			return fmt.Sprintf("/skydns/corebox/service/s%d/a", i), fmt.Sprintf(`{"host":"%s","port":80}`, catalogAddress(i))
		})
		port := 1053 + i
		n.WriteFile("/Corefile."+store.name, fmt.Sprintf("corebox:%d {\nbind 127.0.0.1\netcd {\nendpoint %s\n}\n}\n", port, store.url))
		s := &server{name: "CoreDNS on " + store.name, address: fmt.Sprint("127.0.0.1:", port), pids: []int{startPeer(b, n, "coredns", "-conf", "Corefile."+store.name), store.pid}}
		awaitName(b, dialDNS(b, n, s.address), "s0", true)
		servers = append(servers, s)
	}
	const rounds, duration = 3, 2 * time.Second
	for round := range rounds {
		for _, s := range servers {
			before := cpuTime(b, s.pids...)
			answers := load(b, n, s.address, duration)
			s.cpu, s.answers = s.cpu+cpuTime(b, s.pids...)-before, s.answers+answers
			s.rates = append(s.rates, float64(answers)/duration.Seconds())
			if s.name == "noded" && round == rounds-1 {
				reportMemory(b, "under full DNS load", []*node{n})
			}
		}
	}
	var medians []float64
	for _, s := range servers {
		medians = append(medians, slices.Sorted(slices.Values(s.rates))[rounds/2])
		report(fmt.Sprintf("A queries of %d services, %s", catalogSize, s.name), fmt.Sprintf("%.0f/s, %v of CPU time each with the store", medians[len(medians)-1], (s.cpu/time.Duration(s.answers)).Round(time.Microsecond)))
	}
	ratio := medians[0] / slices.Max(medians[1:])
	reportTarget("noded's rate over the faster CoreDNS, which has no cache", fmt.Sprintf("%.1fx", ratio), "2x", ratio >= 2)
}
