//go:build full

package bench

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// usage is what the replicas have done together.
type usage struct {
	entries  float64 // of the log
	requests float64 // gRPC messages received
	sent     float64 // bytes to clients
	cpu      float64 // seconds, of kvd
	agents   float64 // seconds, of noded
}

func (u usage) minus(v usage) usage { return u.plus(v.times(-1)) }

func (u usage) plus(v usage) usage {
	return usage{u.entries + v.entries, u.requests + v.requests, u.sent + v.sent, u.cpu + v.cpu, u.agents + v.agents}
}

func (u usage) times(f float64) usage {
	return usage{u.entries * f, u.requests * f, u.sent * f, u.cpu * f, u.agents * f}
}

func (u usage) String() string {
	return fmt.Sprintf("%.2f log entries, %.1f requests, %.1f KiB sent, CPU time %.0f ms in kvd and %.0f ms in noded", u.entries, u.requests, u.sent/1024, u.cpu*1000, u.agents*1000)
}

// A meter reads the replicas' metrics, and leaves its own traffic out of them.
type meter struct {
	replicas []*node
	scraped  int
}

func (m *meter) measure(b *testing.B) (u usage) {
	u.sent = -float64(m.scraped)
	for _, n := range m.replicas {
		conn, err := n.Dial(b.Context(), "tcp", "127.0.0.1:2379")
		require.NoError(b, err)
		require.NoError(b, conn.SetDeadline(time.Now().Add(time.Minute)))
		_, err = io.WriteString(conn, "GET /metrics HTTP/1.0\r\n\r\n") // so the body is not chunked
		require.NoError(b, err)
		text, err := io.ReadAll(conn)
		require.NoError(b, err)
		require.NoError(b, conn.Close())
		m.scraped += len(text)
		u.entries = max(u.entries, sum(b, string(text), "etcd_server_proposals_committed_total"))
		u.requests += sum(b, string(text), "grpc_server_msg_received_total")
		u.sent += sum(b, string(text), "etcd_network_client_grpc_sent_bytes_total")
		u.cpu += cpuTime(b, n.Pid("kvd")).Seconds()
		u.agents += cpuTime(b, n.Pid("noded")).Seconds()
	}
	return u
}

func sum(b *testing.B, metrics, name string) (total float64) {
	if !strings.Contains(metrics, "\n"+name) {
		b.Fatalf("kvd has no metric %s", name)
	}
	for line := range strings.Lines(metrics) {
		if fields := strings.Fields(line); strings.HasPrefix(line, name) {
			value, err := strconv.ParseFloat(fields[len(fields)-1], 64)
			require.NoError(b, err)
			total += value
		}
	}
	return total
}
