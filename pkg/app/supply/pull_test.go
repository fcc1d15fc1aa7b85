package supply

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"runtime"
	"strings"
	"testing"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAnImageThatCannotBePulledComesFromTheBackups(t *testing.T) {
	const config, dropped, unsigned = "the config", "cannot find the image: MANIFEST_UNKNOWN", "it has no signature (/etc/trust)"
	image := project.Image{Name: "db:1", Pinned: "docker.io/library/db:1@sha256:" + strings.Repeat("0", 64)}
	blob := project.Blob{Digest: fmt.Sprintf("%x", sha256.Sum256([]byte(config))), Size: int64(len(config))}
	for title, c := range map[string]struct {
		refusal, foundBy, architecture string
		isLoaded                       bool
		want                           string
	}{
		"the registry comes first": {foundBy: http.MethodGet},
		"a replica has it":         {refusal: dropped, foundBy: http.MethodGet, isLoaded: true},
		"the destination has it":   {refusal: dropped, foundBy: http.MethodPost, isLoaded: true},
		"nobody has it":            {refusal: dropped, want: "has dropped this digest"},
		"it is private":            {refusal: "UNAUTHORIZED", want: "x-corebox.registry-auth"},
		"it does not fit":          {refusal: dropped, foundBy: http.MethodGet, architecture: "other", want: "its copy is for other"},
		"the policy forbids it":    {refusal: unsigned, foundBy: http.MethodGet, want: "no signature"},
	} {
		found := savedcluster.Image{Key: savedcluster.ImageKey("shop", image), Architecture: runtime.GOARCH, Blobs: []project.Blob{blob}}
		if c.architecture != "" {
			found.Architecture = c.architecture
		}
		replicas := replicaOf(t, func(w http.ResponseWriter, r *http.Request) {
			switch name := path.Base(r.URL.Path); {
			case name == blob.Digest:
				_, _ = io.WriteString(w, config)
			case name == found.Key && r.Method == c.foundBy:
				_, _ = w.Write(found.Encode())
			}
		})
		isLoaded := false
		engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch verb := path.Base(r.URL.Path); {
			case verb == "load":
				archive, _ := io.ReadAll(r.Body)
				isLoaded = bytes.Contains(archive, []byte(config)) && bytes.Contains(archive, []byte(image.Pinned))
			case verb == "create" && c.refusal == "":
			case verb == "json" && isLoaded:
				_, _ = fmt.Fprintf(w, `{"Architecture": %q}`, runtime.GOARCH)
			default:
				w.Header().Set("Content-Type", "application/json")
				status := http.StatusNotFound
				if verb == "create" && c.refusal == unsigned {
					status = http.StatusForbidden
				}
				w.WriteHeader(status)
				_ = json.NewEncoder(w).Encode(map[string]string{"message": c.refusal})
			}
		}))
		boxd, err := client.New(client.WithHost("tcp://"+engine.Listener.Addr().String()), client.WithAPIVersion("1.44"))
		require.NoError(t, err)
		f := &Fetcher{Local: projectdir.Local{Root: t.TempDir(), Group: "shop"}, replicas: replicas}
		err = f.getImage(t.Context(), boxd, image, "")
		engine.Close()
		require.Equal(t, c.isLoaded, isLoaded, title)
		if c.want == "" {
			require.NoError(t, err, title)
		} else {
			require.ErrorContains(t, err, c.want, title)
		}
	}
}
