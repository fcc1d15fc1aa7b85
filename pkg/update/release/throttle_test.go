package release

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/update/internal/mutex"
)

// TestBucketWithOneWriteASecond has the limit that Cloudflare R2 and Google Cloud Storage set for each name.
func TestBucketWithOneWriteASecond(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", t.TempDir()+"/none")
	var mu sync.Mutex
	contents, written := map[string]string{}, map[string]time.Time{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		body, _ := io.ReadAll(r.Body)
		switch name := r.URL.Path; {
		case r.Method != http.MethodPut:
			http.ServeContent(w, r, "", time.Now(), strings.NewReader(contents[name]))
		case time.Since(written[name]) < time.Second:
			w.WriteHeader(http.StatusTooManyRequests)
		default:
			contents[name], written[name] = string(body), time.Now()
		}
	}))
	defer server.Close()
	site, err := objects.OpenSite("s3://updates?region=local&endpoint=" + server.URL)
	require.NoError(t, err)
	waiting := func() { t.Fatal("it waits for a lock that nobody holds") }
	for range 2 {
		require.NoError(t, mutex.Do(t.Context(), bucket{site}, waiting, func(context.Context) error { return nil }))
	}
}
