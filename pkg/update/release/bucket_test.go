package release

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
)

// TestConditionalWrites has a bucket of one object, which somebody replaces just before each write.
func TestConditionalWrites(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", t.TempDir()+"/none")
	const snapshot = "metadata/7.snapshot.json"
	for _, c := range []struct {
		name, before, meanwhile string
		refusal                 int
		want                    string
		err                     error
	}{
		{snapshot, "", "theirs", http.StatusPreconditionFailed, "theirs", errConflict},
		{snapshot, "", "", http.StatusNotImplemented, "ours", nil},
		{tufclient.TimestampFile, "base", "theirs", http.StatusPreconditionFailed, "theirs", errConflict},
		{tufclient.TimestampFile, "base", "base", http.StatusConflict, "base", errConflict},
		{tufclient.TimestampFile, "base", "ours", http.StatusPreconditionFailed, "ours", nil},
		{tufclient.TimestampFile, "base", "base", http.StatusNotImplemented, "ours", nil},
	} {
		content := c.before
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			switch {
			case r.Header.Get("If-Match") == `"base"` || r.Header.Get("If-None-Match") == "*":
				content = c.meanwhile
				w.WriteHeader(c.refusal)
			case r.Method == http.MethodPut:
				content = string(body)
			case content == "":
				w.WriteHeader(http.StatusNotFound)
			default:
				w.Header().Set("ETag", `"`+content+`"`)
				http.ServeContent(w, r, "", time.Now(), strings.NewReader(content))
			}
		}))
		site, err := objects.OpenSite("s3://updates?region=local&endpoint=" + server.URL)
		require.NoError(t, err)
		err = bucket{site}.put(t.Context(), change{}, file{c.name, []byte("ours")}, []byte(c.before))
		server.Close()
		require.Equal(t, c.err, err, "%+v", c)
		require.Equal(t, c.want, content, "%+v", c)
	}
}
