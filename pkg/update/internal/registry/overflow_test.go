package registry

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func byFirstLetter(name string) Rank {
	if strings.HasPrefix(name, "r") {
		return Required
	}
	return Other
}

// A limited is a registry with a limit on references, which remembers what each tag holds.
type limited struct {
	references int
	mu         sync.Mutex
	writesLeft int // of manifests, before it refuses all
	tags       map[string]v1.Manifest
}

func (l *limited) filter(w http.ResponseWriter, r *http.Request) bool {
	if r.Method != http.MethodPut || !strings.Contains(r.URL.Path, "/manifests/") {
		return true
	}
	data, _ := io.ReadAll(r.Body) // the next check fails without it
	r.Body = io.NopCloser(bytes.NewReader(data))
	l.mu.Lock()
	defer l.mu.Unlock()
	var m v1.Manifest
	if json.Unmarshal(data, &m) != nil || len(m.Layers)+1 > l.references || l.writesLeft == 0 {
		w.WriteHeader(http.StatusBadRequest)
		return false
	}
	l.writesLeft--
	l.tags[path.Base(r.URL.Path)] = m
	return true
}

// held returns the files that garbage collection would spare, if only some tags existed.
func (l *limited) held(tags ...string) map[string]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	names := map[string]bool{}
	for tag, m := range l.tags {
		for _, layer := range m.Layers {
			if len(tags) == 0 || slices.Contains(tags, tag) {
				names[nameOf(layer)] = true
			}
		}
	}
	return names
}

func (l *limited) allow(writes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writesLeft = writes
}

func newLimited(t *testing.T, references int) (*limited, *Registry) {
	l := &limited{references: references, writesLeft: -1, tags: map[string]v1.Manifest{}}
	return l, behind(t, nil, l.filter)
}

// change is a commit of a new publisher. The files share one blob.
func change(t *testing.T, r *Registry, added, removed []string) error {
	w, err := r.Writer(t.Context())
	require.NoError(t, err)
	blob, err := w.Upload(t.Context(), "", []byte("text"))
	require.NoError(t, err)
	var files []v1.Descriptor
	for _, name := range added {
		blob.Annotations = map[string]string{nameKey: name}
		files = append(files, blob)
	}
	_, err = w.List(t.Context())
	require.NoError(t, err)
	return w.Commit(t.Context(), files, removed, byFirstLetter)
}

func numbered(prefix string, count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

func listed(t *testing.T, r *Registry) []string {
	index, err := r.Read(t.Context(), Index{})
	require.NoError(t, err)
	return slices.Sorted(maps.Keys(index.Files))
}

func TestEveryFileStaysListedAndTagged(t *testing.T) {
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	l, r := newLimited(t, 200)
	var want []string
	for step := range 25 {
		added := numbered(fmt.Sprintf("%c%d-", "ro"[random.IntN(2)], step), random.IntN(200))
		var removed, kept []string
		share := random.IntN(3) * random.IntN(2) // of three
		for _, name := range want {
			if random.IntN(3) < share {
				removed = append(removed, name)
			} else {
				kept = append(kept, name)
			}
		}
		isInterrupted := random.IntN(3) == 0
		l.allow(-1)
		if isInterrupted {
			l.allow(random.IntN(4))
		}
		err := change(t, r, added, removed)
		if !isInterrupted {
			require.NoError(t, err)
		}
		if err == nil {
			want = slices.Sorted(slices.Values(slices.Concat(kept, added)))
		}
		require.Equal(t, want, listed(t, r), "step %d", step)
		held := l.held()
		for _, name := range want {
			require.True(t, held[name], "step %d: no tag holds %s", step, name)
		}
		for _, name := range removed {
			require.False(t, held[name] && !isInterrupted, "step %d: a tag still holds %s", step, name)
		}
	}
}

func TestRequiredFilesHaveALayerOfTheArtifactItself(t *testing.T) {
	for references, required := range map[int]int{200: 198, 1000: 300} {
		l, r := newLimited(t, references)
		require.NoError(t, change(t, r, numbered("r", required), nil))
		require.NoError(t, change(t, r, numbered("z", 250), nil))
		own := l.held(defaultTag)
		for _, name := range numbered("r", required) {
			require.True(t, own[name], name)
		}
		require.Len(t, listed(t, r), required+250)
	}
}

func TestALongManifestOfAnEarlierPublisherIsSplit(t *testing.T) {
	l, r := newLimited(t, 1000)
	w, err := r.Writer(t.Context())
	require.NoError(t, err)
	long, err := w.newManifest(t.Context(), configType)
	require.NoError(t, err)
	for _, name := range numbered("o", 450) {
		long.Layers = append(long.Layers, v1.Descriptor{MediaType: fileType, Digest: long.Config.Digest, Size: 2, Annotations: map[string]string{nameKey: name}})
	}
	_, err = w.writeManifest(t.Context(), defaultTag, long)
	require.NoError(t, err)
	require.Len(t, listed(t, r), 450)

	require.NoError(t, change(t, r, []string{"new"}, nil))
	require.Len(t, listed(t, r), 451)
	require.Len(t, l.held(defaultTag), maxLayers)
}
