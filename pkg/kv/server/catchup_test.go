package server

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

func (n *node) writeInParallel(t *testing.T, writes, size int) {
	const clients = 50
	var writers sync.WaitGroup
	for range clients {
		writers.Go(func() {
			for range writes / clients {
				if err := n.try(t, "key", size); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
}

func TestLogOutlastsASnapshot(t *testing.T) {
	for name, load := range map[string]struct{ writes, size int }{"entries": {2 * behind, 1}, "bytes": {100, 200 << 10}} {
		t.Run(name, func(t *testing.T) {
			g := readyGroup(t, func(c *Config) { c.MemoryQuota = 64 << 20 }, "a")
			a := g.members["a"]
			var transfers atomic.Int32
			arrived, release := make(chan struct{}), make(chan struct{})
			b := g.addLearner("b", func(_ http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path == installRoute && transfers.Add(1) == 1 {
					close(arrived)
					<-release
				}
				return true
			})
			<-arrived
			// The log leaves memory in whole flushes, so each half gets at least one of its own.
			for range 2 {
				a.writeInParallel(t, load.writes/2, load.size)
				check(t, a.Sync(t.Context()))
			}
			g.write(a, "last")
			check(t, a.Sync(t.Context()))
			overflow := func() (bytes int64) {
				check(t, a.call(t.Context(), func() { bytes = a.replica.Overflow() }))
				return bytes
			}
			held := overflow()
			close(release)
			if held == 0 {
				t.Error("the writes did not exceed what the leader keeps in memory")
			}
			g.wait("b catches up", func() bool { return b.has("last") })
			if n := transfers.Load(); n != 1 {
				t.Errorf("b needed %d snapshots", n)
			}
			g.wait("the overflow is released", func() bool { return a.try(t, "more", 1) == nil && overflow() == 0 })
		})
	}
}

func TestSnapshotIsCompressedAndResumes(t *testing.T) {
	g := readyGroup(t, nil, "a")
	fill(t, g.members["a"], 7)
	var parts, transfers, bytes atomic.Int64
	b := g.addLearner("b", func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != partRoute {
			return true
		}
		body, _ := io.ReadAll(r.Body) // the member refuses a part that is cut short
		r.Body = io.NopCloser(strings.NewReader(string(body)))
		if r.URL.Query().Get("offset") == "0" && len(body) < 32 {
			transfers.Add(1)
		}
		bytes.Add(int64(len(body)))
		if parts.Add(1)%2 == 0 && r.URL.Query().Get("offset") != "0" {
			panic(http.ErrAbortHandler) // breaks the connection
		}
		return true
	})
	g.wait("b catches up", func() bool { return b.has("bigg") })
	if transfers.Load() != 1 || parts.Load() < 7 {
		t.Errorf("%d transfers had %d attempts at parts; want one, with repeated parts", transfers.Load(), parts.Load())
	}
	if bytes.Load() > 1<<20 {
		t.Errorf("7 MiB of zeros took %d bytes", bytes.Load())
	}
}

// The sender stops in the middle of a part, and keeps its connection.
func TestNewLeaderReplacesALostTransfer(t *testing.T) {
	g := readyGroup(t, func(c *Config) { c.LooseMembership = true }, "a", "b", "c")
	old := g.leader()
	fill(t, old, 5)
	stuck, never := make(chan struct{}), make(chan struct{})
	defer close(never)
	var once sync.Once
	d := g.addLearner("d", func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == partRoute && r.Header.Get("X-Server-From") == peer.Hex(old.ID()) && r.URL.Query().Get("offset") != "0" {
			once.Do(func() { close(stuck) })
			r.Body = io.NopCloser(blockedReader{never})
		}
		return true
	})
	<-stuck
	g.kill(old.config.Name)
	g.wait("d catches up", func() bool { return d.has("bige") })
}

type blockedReader struct{ until <-chan struct{} }

func (b blockedReader) Read([]byte) (int, error) {
	<-b.until
	return 0, io.ErrUnexpectedEOF
}
