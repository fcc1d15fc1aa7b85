package objects

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"testing"
	"time"
)

// fakeBucket returns a bucket whose connections all go to a handler.
func fakeBucket(t *testing.T, addressing string, handler http.HandlerFunc) *bucket {
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}}
	b, err := newBucket("backups", "kvd", url.Values{"endpoint": {"http://s3.test"}, "region": {"r"}, "addressing": {addressing}}, transport)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestAddressing(t *testing.T) {
	for style, want := range map[string]string{"": "s3.test/backups/kvd/a", "path": "s3.test/backups/kvd/a", "virtual": "backups.s3.test/kvd/a"} {
		got := make(chan string, 1)
		b := fakeBucket(t, style, func(w http.ResponseWriter, r *http.Request) {
			got <- r.Host + r.URL.Path
			w.WriteHeader(http.StatusNoContent)
		})
		if err := b.Delete(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		if address := <-got; address != want {
			t.Errorf("addressing=%s asks for %s", style, address)
		}
	}
}

func TestSweepAbortsAbandonedUploads(t *testing.T) {
	aborted := make(chan string, 9)
	b := fakeBucket(t, "", func(w http.ResponseWriter, r *http.Request) {
		page := `<IsTruncated>true</IsTruncated><NextKeyMarker>kvd/live</NextKeyMarker><NextUploadIdMarker>2</NextUploadIdMarker>
			<Upload><Key>kvd/dead</Key><UploadId>1</UploadId></Upload><Upload><Key>kvd/live</Key><UploadId>2</UploadId></Upload>`
		if r.URL.Query().Get("key-marker") != "" {
			page = `<Upload><Key>kvd/more</Key><UploadId>3</UploadId></Upload>`
		}
		if r.Method == http.MethodDelete {
			aborted <- r.URL.Query().Get("uploadId")
			w.WriteHeader(http.StatusNoContent)
			return
		}
		_, _ = io.WriteString(w, "<ListMultipartUploadsResult>"+page+"</ListMultipartUploadsResult>")
	})
	err := b.Sweep(t.Context(), func(name string, _ time.Time) bool { return name != "live" })
	var got []string
	for len(aborted) > 0 {
		got = append(got, <-aborted)
	}
	if err != nil || !slices.Equal(got, []string{"1", "3"}) {
		t.Errorf("aborted %v: %v", got, err)
	}
}
