package bundle

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestImportSaveLoadRemove(t *testing.T) {
	need.Root(t)
	from, to := imagetest.Store(t), imagetest.Store(t)
	hello, err := image.Parse("hello")
	if err != nil {
		t.Fatal(err)
	}
	made, err := Import(context.Background(), from, bytes.NewReader(imagetest.Layer(t, map[string]string{"hello": "world"})), v1.Config{Cmd: []string{"/hello"}}, "test", hello)
	if err != nil {
		t.Fatal(err)
	}
	for _, compressed := range []bool{false, true} {
		if compressed {
			if made, err = from.Compress(context.Background(), made); err != nil {
				t.Fatal(err)
			}
		}
		var archive bytes.Buffer
		if err := Save(&archive, from, []*image.Image{made}); err != nil {
			t.Fatal(err)
		}
		loaded, err := LoadFor(context.Background(), to, &archive, nil, nil)
		if err != nil || len(loaded) != 1 {
			t.Fatalf("loaded %v, %v", loaded, err)
		}
		got := loaded[0]
		if got.ID != made.ID || len(got.Names) != 1 || got.Names[0] != "hello:latest" || got.Config.Config.Cmd[0] != "/hello" {
			t.Errorf("loaded %+v", got)
		}
		layer := to.Layer(got.Config.RootFS.DiffIDs[0])
		if content, err := os.ReadFile(filepath.Join(layer, "hello")); string(content) != "world" {
			t.Errorf("the layer holds %q, %v", content, err)
		}
		for _, name := range []string{"hello", "hello:latest", got.ID.Hex[:12], got.ID.String()} {
			if _, err := to.Find(name); err != nil {
				t.Errorf("find %s: %v", name, err)
			}
		}
		if err := to.Remove(got.ID); err != nil {
			t.Fatal(err)
		}
		if _, err := to.Find("hello"); !errors.Is(err, image.ErrNotFound) {
			t.Errorf("removed, and still found: %v", err)
		}
		if _, err := os.Stat(layer); !errors.Is(err, os.ErrNotExist) {
			t.Error("a layer that nobody needs stayed")
		}
		if left, err := to.Blobs.All(); len(left) != 0 {
			t.Errorf("blobs that nobody needs stayed: %v, %v", left, err)
		}
	}
}

func FuzzLoad(f *testing.F) {
	need.Root(f)
	from := imagetest.Store(f)
	made, err := Import(context.Background(), from, bytes.NewReader(imagetest.Layer(f, map[string]string{"a": "b"})), v1.Config{}, "")
	if err != nil {
		f.Fatal(err)
	}
	var archive bytes.Buffer
	if err := Save(&archive, from, []*image.Image{made}); err != nil {
		f.Fatal(err)
	}
	f.Add(archive.Bytes())
	f.Fuzz(func(t *testing.T, content []byte) {
		store := imagetest.Store(t)
		if loaded, err := LoadFor(context.Background(), store, bytes.NewReader(content), nil, nil); err == nil {
			for _, i := range loaded {
				if _, err := store.Find(i.ID.String()); err != nil {
					t.Errorf("loaded and not there: %v", err)
				}
			}
		}
	})
}

// TestHostileLayout loads an index that holds itself, and indexes that hold each other 1000⁵ times.
func TestHostileLayout(t *testing.T) {
	holding := func(digest string, n int) string {
		entry := `{"mediaType": "application/vnd.oci.image.index.v1+json", "digest": "sha256:` + digest + `"}`
		return `{"manifests": [` + strings.Join(slices.Repeat([]string{entry}, n), ",") + `]}`
	}
	self := strings.Repeat("0", 64)
	wide := map[string]string{"index.json": "{}"}
	for range 5 {
		digest := fmt.Sprintf("%x", sha256.Sum256([]byte(wide["index.json"])))
		wide["blobs/sha256/"+digest], wide["index.json"] = wide["index.json"], holding(digest, 1000)
	}
	for want, files := range map[string]map[string]string{
		"does not match its digest": {"index.json": holding(self, 1), "blobs/sha256/" + self: holding(self, 1)},
		"it has no image":           wide,
	} {
		store := imagetest.Store(t)
		_, err := LoadFor(t.Context(), store, bytes.NewReader(imagetest.Layer(t, files)), nil, nil)
		if blobs, _ := store.Blobs.All(); err == nil || !strings.Contains(err.Error(), want) || len(blobs) > 0 {
			t.Errorf("%d blobs after %v; want none after %q", len(blobs), err, want)
		}
	}
}
