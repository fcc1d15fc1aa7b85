package blobstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// overhead bounds the bytes of the TLS handshakes and headers of one upload.
const overhead = 100 << 10

// A cluster has the replicas a, b and c, and the engine of the node builder.
type cluster struct {
	*testing.T
	callers  *callertest.Cluster
	servers  map[string]string // the listeners, by the addresses of the nodes' ports
	replicas Replicas
	builder  Engine
	stores   map[string]Store

	built    map[string]string // the engine's blobs, by digest
	isCutOff bool              // the replicas cannot reach the engine

	bases       map[string]string // of the next upload
	afterGather func(Store, *Gathered)

	link     atomic.Int64 // the bytes to and from the workstation
	requests atomic.Int64 // its connections
	mu       sync.Mutex
	warnings []string
	progress [2]int64
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{T: t, callers: callertest.New(t), servers: map[string]string{}, stores: map[string]Store{}, built: map[string]string{}}
	pair, file := c.callers.Issue("alice", "id", layout.Operator), t.TempDir()+"/operator.pem"
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, append([]byte(pki.Encode(c.callers.Chain(pair)...)), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))
	require.NoError(t, os.WriteFile(file+".ca", []byte(c.callers.Trust.CAs), 0o600))
	access := local.Access{CA: file + ".ca", Cert: file, Key: file, DialContext: c.dial}
	c.replicas = Replicas{Access: access, Addresses: map[string]netip.Addr{}}
	address := netip.MustParseAddr("127.0.0.1")
	c.builder = Engine{Access: access, Node: registry.Node{Name: "builder", ID: "id", Address: address}}
	c.listen(netip.AddrPortFrom(address, layout.EnginePort), "builder", layout.Node, func(w http.ResponseWriter, r *http.Request) {
		content, found := c.built[strings.TrimPrefix(r.URL.Path, "/blobs/sha256:")]
		if !found {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = io.WriteString(w, content)
	})
	for _, name := range []string{"a", "b", "c"} {
		address = address.Next()
		s := Store{Root: local.Root(t.TempDir()), Transfers: new(atomic.Int32)}
		c.replicas.Addresses[name], c.stores[name] = address, s
		c.listen(netip.AddrPortFrom(address, layout.JoinPort), name, layout.Replica, func(w http.ResponseWriter, r *http.Request) { c.serve(s, w, r) })
	}
	return c
}

func (c *cluster) listen(at netip.AddrPort, name string, role layout.Role, handler http.HandlerFunc) {
	server := httptest.NewUnstartedServer(handler)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{*c.callers.Issue(name, "id", role)}}
	server.StartTLS()
	c.Cleanup(server.Close)
	c.servers[at.String()] = server.Listener.Addr().String()
}

func (c *cluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if c.servers[address] == "" {
		return nil, fmt.Errorf("%s is down", address)
	}
	return new(net.Dialer).DialContext(ctx, network, c.servers[address])
}

func (c *cluster) stop(replica string) {
	delete(c.servers, netip.AddrPortFrom(c.replicas.Addresses[replica], layout.JoinPort).String())
}

func (c *cluster) serve(s Store, w http.ResponseWriter, r *http.Request) {
	var wanted Wanted
	switch {
	case r.Method != http.MethodPost:
		s.Serve(w, r, "shop", path.Base(r.URL.Path))
	case json.NewDecoder(r.Body).Decode(&wanted) != nil:
		http.Error(w, "no such request", http.StatusBadRequest)
	default:
		from := Sources{Local: true, Replica: wanted.Replica, Replicas: c.replicas}
		if wanted.Builder != "" {
			from.Builder = new(c.builder)
		}
		if c.isCutOff {
			from.Builder.Node.Address = netip.MustParseAddr("127.0.0.9")
		}
		gathered := s.Gather(r.Context(), "shop", wanted.Digests, from)
		gathered.Pieces = s.Describe("shop", gathered.Missing, wanted.Bases)
		if c.afterGather != nil {
			c.afterGather(s, &gathered)
		}
		_ = json.NewEncoder(w).Encode(gathered)
	}
}

// A meteredConn is one of the workstation.
type meteredConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (m meteredConn) Read(p []byte) (int, error) {
	n, err := m.Conn.Read(p)
	m.bytes.Add(int64(n))
	return n, err
}

func (m meteredConn) Write(p []byte) (int, error) {
	m.bytes.Add(int64(len(p)))
	return m.Conn.Write(p)
}

func digestOf(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

// upload sends blobs that the workstation has, and those of the engine.
func (c *cluster) upload(contents ...string) error {
	c.link.Store(0)
	c.requests.Store(0)
	u := &Upload{Replicas: c.replicas, Group: "shop", Blobs: map[string]Blob{}, Bases: c.bases}
	u.Replicas.Access.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c.requests.Add(1)
		conn, err := c.dial(ctx, network, address)
		return meteredConn{conn, &c.link}, err
	}
	u.Warn = func(text string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.warnings = append(c.warnings, text)
	}
	u.Progress = func(bytes, total int64) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.progress = [2]int64{max(bytes, c.progress[0]), total}
	}
	for _, content := range contents {
		u.Blobs[digestOf(content)] = Blob{Size: int64(len(content)), Content: strings.NewReader(content)}
	}
	for digest, content := range c.built {
		u.Blobs[digest] = Blob{Size: int64(len(content))}
		u.Builder = &Engine{Access: u.Replicas.Access, Node: c.builder.Node}
	}
	return u.Run(c.Context())
}

// has checks that each of the replicas, which have one letter, stores the blobs as they were.
func (c *cluster) has(replicas string, contents ...string) {
	c.Helper()
	for _, name := range replicas {
		for _, content := range contents {
			require.True(c, hasDigest(c.stores[string(name)].File("shop", digestOf(content)), digestOf(content)), "replica %c", name)
		}
	}
}

// layer returns 2 MiB, which compress to 1.
func layer() string {
	random := make([]byte, 1<<20)
	_, _ = rand.Read(random)
	return string(random) + strings.Repeat("x", 1<<20)
}

func TestABlobCrossesTheLinkOnceAndCompressed(t *testing.T) {
	c, base := newCluster(t), layer()
	require.NoError(t, c.upload(base, "1"))
	c.has("abc", base, "1")
	require.InDelta(t, 1<<20, c.link.Load(), overhead)
	require.Equal(t, [2]int64{2<<20 + 1, 2<<20 + 1}, c.progress)

	c.progress = [2]int64{}
	require.NoError(t, c.upload(base, "2"))
	c.has("abc", "2")
	require.Less(t, c.link.Load(), int64(overhead))
	require.EqualValues(t, 3+1, c.requests.Load(), "one for each replica, and one for the new blob")
	require.Zero(t, c.progress)
	require.Empty(t, c.warnings)
}

func TestTheReplicasGetAnImageFromItsBuilder(t *testing.T) {
	c, base := newCluster(t), layer()
	c.built[digestOf(base)] = base
	require.NoError(t, c.upload("files"))
	c.has("abc", base, "files")
	require.Less(t, c.link.Load(), int64(overhead))
	require.Empty(t, c.warnings)
}

func TestAnImageGoesThroughTheWorkstationIfItMust(t *testing.T) {
	c, base := newCluster(t), layer()
	c.built[digestOf(base)], c.isCutOff = base, true
	require.NoError(t, c.upload("files"))
	c.has("abc", base, "files")
	require.Regexp(t, `^\[a gets images or files through this host.* is down\]$`, fmt.Sprint(c.warnings))
	require.NoError(t, c.upload("files"))
	require.Less(t, c.link.Load(), int64(overhead))
}

func TestADamagedOrLostImageOfTheBuilderIsNotStored(t *testing.T) {
	c := newCluster(t)
	c.built[digestOf("layer")] = "damaged"
	require.ErrorContains(t, c.upload(), "does not have its digest")
	require.NoFileExists(t, c.stores["a"].File("shop", digestOf("layer")))

	u := &Upload{Replicas: c.replicas, Group: "shop", Blobs: map[string]Blob{digestOf("lost"): {}}, Builder: &c.builder}
	require.ErrorContains(t, u.Run(t.Context()), "from the engine of builder: it does not have it")
}

func TestAMajorityOfTheReplicasMustHaveTheBlobs(t *testing.T) {
	c, base := newCluster(t), layer()
	c.stop("a")
	require.NoError(t, c.upload(base))
	c.has("bc", base)
	require.InDelta(t, 1<<20, c.link.Load(), overhead)
	c.stop("c")
	require.ErrorContains(t, c.upload(base), "to a majority of the replicas")
}

func TestAnIntactLocalCopyIsLinked(t *testing.T) {
	s := Store{Root: local.Root(t.TempDir())}
	copies := map[string]string{"built": boxconn.BlobFile(s.Root, digestOf("built")), "shared": s.File("blog", digestOf("shared")), "": s.File("blog", digestOf("damaged"))}
	for content, file := range copies {
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		require.NoError(t, os.Chtimes(file, time.Time{}, time.Now().Add(-2*Grace)))
	}
	digests := []string{digestOf("built"), digestOf("shared"), digestOf("damaged")}
	require.Equal(t, digests, s.Gather(t.Context(), "shop", digests, Sources{}).Missing)
	for _, from := range []Sources{{Local: true}, {}} { // the second time, it has them
		require.Equal(t, digests[2:], s.Gather(t.Context(), "shop", digests, from).Missing)
		s.Sweep(nil)
		for _, content := range []string{"built", "shared"} {
			original, err := os.Stat(copies[content])
			linked, linkErr := os.Stat(s.File("shop", digestOf(content)))
			require.NoError(t, cmp.Or(err, linkErr))
			require.True(t, os.SameFile(original, linked))
			require.NoError(t, os.Chtimes(copies[content], time.Time{}, time.Now().Add(-2*Grace)))
		}
	}
}

func TestACompressedUploadHasALimitedWindow(t *testing.T) {
	content := strings.Repeat("x", 2*window)
	for size, fits := range map[int]bool{window: true, 2 * window: false} {
		var body strings.Builder
		packed, err := zstd.NewWriter(&body, zstd.WithWindowSize(size))
		require.NoError(t, err)
		_, err = io.WriteString(packed, content)
		require.NoError(t, cmp.Or(err, packed.Close()))
		request := httptest.NewRequest(http.MethodPut, "/", strings.NewReader(body.String()))
		request.Header.Set("Content-Encoding", encoding)
		err = receive(t.TempDir()+"/blob", digestOf(content), request)
		require.Equal(t, fits, err == nil, err)
	}
}
