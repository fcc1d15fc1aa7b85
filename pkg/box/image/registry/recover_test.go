package registry

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestDamagedPartialLayer resumes a download whose first bytes a power cut has turned to zeros.
func TestDamagedPartialLayer(t *testing.T) {
	need.Root(t)
	tag, layer := stocked(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) { next.ServeHTTP(w, r) })
	dir := t.TempDir()
	store, err := image.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	if err := os.WriteFile(filepath.Join(dir, "blobs/partial", strings.TrimPrefix(layer, "sha256:")), make([]byte, 10), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := (&Client{Store: store}).Pull(t.Context(), tag, nil, image.Platform(), silent); err != nil {
		t.Error(err)
	}
}
