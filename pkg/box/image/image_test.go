package image

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func TestFamiliar(t *testing.T) {
	const digest = "@sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	for given, want := range map[string]string{
		"tool": "tool:latest", "library/tool:1": "tool:1", "me/tool": "me/tool:latest",
		"localhost:5000/tool:2": "localhost:5000/tool:2", "tool" + digest: "tool" + digest,
	} {
		ref, err := Parse(given)
		if err != nil || Familiar(ref) != want {
			t.Errorf("%s is %v, %v; want %s", given, ref, err, want)
		}
	}
	for _, bad := range []string{"", "UPPER", "a b", "x:"} {
		if ref, err := Parse(bad); err == nil {
			t.Errorf("%q was read as %v", bad, ref)
		}
	}
}

func TestFind(t *testing.T) {
	s, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	done := s.Write()
	var ids []v1.Hash
	for _, author := range []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l", "m", "n", "o", "p", "q"} { // 17 IDs, 16 first digits
		i, err := s.Compose(context.Background(), &v1.ConfigFile{Author: author, RootFS: v1.RootFS{Type: "layers"}}, nil, "")
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, i.ID)
	}
	if err := done(); err != nil {
		t.Fatal(err)
	}
	ambiguous := false
	for _, id := range ids {
		if i, err := s.Find(id.Hex[:20]); err != nil || i.ID != id {
			t.Errorf("%s found %v, %v", id.Hex[:20], i, err)
		}
		_, err := s.Find(id.Hex[:1])
		ambiguous = ambiguous || errors.Is(err, ErrAmbiguous)
	}
	if !ambiguous {
		t.Error("one digit was enough for 17 images")
	}
	if _, err := s.Find("nothing"); !errors.Is(err, ErrNotFound) {
		t.Errorf("an image that is not there: %v", err)
	}
}

func TestLayerMustBeAsPromised(t *testing.T) {
	s, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	defer s.Write()()
	digest, size, err := s.Blobs.Add(bytes.NewReader(make([]byte, 1024))) // an empty archive
	if err != nil {
		t.Fatal(err)
	}
	config := &v1.ConfigFile{RootFS: v1.RootFS{Type: "layers", DiffIDs: []v1.Hash{{Algorithm: "sha256", Hex: strings.Repeat("0", 64)}}}}
	if _, err := s.Compose(context.Background(), config, []v1.Descriptor{{Digest: digest, Size: size}}, ""); err == nil || !strings.Contains(err.Error(), "but the image declares") {
		t.Errorf("a layer with another content than promised: %v", err)
	}
	if left, err := os.ReadDir(s.layers); err != nil || len(left) > 0 {
		t.Errorf("it has left %v, %v", left, err)
	}
}

// TestUsedButUnreadable wants all layers to stay while it is not known which are in use.
func TestUsedButUnreadable(t *testing.T) {
	s, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	id, _, err := s.Blobs.Add(strings.NewReader("no configuration"))
	if err := errors.Join(err, os.Mkdir(s.Layer(id), 0o700)); err != nil {
		t.Fatal(err)
	}
	for _, used := range []string{id.String(), "sha256:" + strings.Repeat("0", 64)} { // the second is gone for good
		s.Untidy()
		s.Collect(func() []string { return []string{"", used} })
		if _, err := os.Stat(s.Layer(id)); (err == nil) != (used == id.String()) {
			t.Errorf("the layer, with %s in use: %v", used, err)
		}
	}
}
