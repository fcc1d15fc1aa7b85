package supply

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// replicaWith starts a replica that has some blobs.
func replicaWith(t *testing.T, contents ...string) (replicas blobstore.Replicas, blobs []project.Blob) {
	byDigest := map[string]string{}
	for _, content := range contents {
		digest := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
		byDigest[digest] = content
		blobs = append(blobs, project.Blob{Digest: digest, Size: int64(len(content))})
	}
	return replicaOf(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, byDigest[path.Base(r.URL.Path)])
	}), blobs
}

func replicaOf(t *testing.T, handler http.HandlerFunc) blobstore.Replicas {
	callers := callertest.New(t)
	server := httptest.NewUnstartedServer(handler)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{*callers.Issue("a", "id", layout.Replica)}}
	server.StartTLS()
	t.Cleanup(server.Close)
	access := local.Access{CA: t.TempDir() + "/ca.pem", DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}}
	require.NoError(t, os.WriteFile(access.CA, []byte(callers.Trust.CAs), 0o600))
	return blobstore.Replicas{Access: access, Addresses: map[string]netip.Addr{"a": netip.MustParseAddr("127.0.0.1")}}
}

// The default data root keeps its files when boxd gets another.
func TestALayerIsLeftOutOnlyIfTheEngineCanDoWithoutIt(t *testing.T) {
	const layer = "the content of the layer"
	replicas, blobs := replicaWith(t, "the config", layer)
	f := &Fetcher{Local: projectdir.Local{Root: t.TempDir(), Group: "shop"}, replicas: replicas}
	file := boxconn.BlobFile(local.Root(f.Root), blobs[1].Digest)
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
	require.NoError(t, os.WriteFile(file, []byte(layer), 0o600))
	for hasLayer, want := range map[bool][]bool{true: {false}, false: {false, true}} {
		var sentLayer []bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				archive, _ := io.ReadAll(r.Body)
				sentLayer = append(sentLayer, bytes.Contains(archive, []byte(layer)))
			}
			if !hasLayer && !sentLayer[len(sentLayer)-1] {
				w.WriteHeader(http.StatusInternalServerError)
			}
			_, _ = fmt.Fprintf(w, `{"Architecture": %q}`, runtime.GOARCH)
		}))
		boxd, err := client.New(client.WithHost("tcp://"+server.Listener.Addr().String()), client.WithAPIVersion("1.44"))
		require.NoError(t, err)
		err = f.loadImage(t.Context(), boxd, project.Image{Pinned: "corebox.localhost/shop:1", Blobs: blobs}, "shop/blobs")
		server.Close()
		require.NoError(t, err)
		require.Equal(t, want, sentLayer)
	}
}
