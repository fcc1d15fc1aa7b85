package codec_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Each file testdata/RELEASE/KIND-NAME.json has the bytes that the code of that release has written. Never change one.
// In a file KIND-filled.json, the fields have made-up values, so that the empty ones are covered too.

// rewriters read and write a value of each kind. A node's record is internal to the helper, whose package state tests it.
var rewriters = map[string]func([]byte) ([]byte, error){
	"assignment": rewrite[project.Assignment],
	"group":      rewrite[rollout.Group],
	"manifest":   rewrite[project.Manifest],
	"pause":      rewrite[rollout.Pause],
	"progress":   rewrite[rollout.Progress],
	"rollout":    rewrite[rollout.Rollout],
	"service":    rewrite[project.Service],
	"terms":      rewrite[project.Terms],
}

func rewrite[T any](stored []byte) ([]byte, error) {
	var value T
	if err := json.Unmarshal(stored, &value); err != nil {
		return nil, err
	}
	return json.Marshal(value)
}

// goldenFiles returns the contents by path.
func goldenFiles(t testing.TB, kind string) map[string][]byte {
	paths, err := filepath.Glob("testdata/*/" + kind + "-*.json")
	require.NoError(t, err)
	require.NotEmpty(t, paths, kind)
	files := map[string][]byte{}
	for _, path := range paths {
		files[path], err = os.ReadFile(path)
		require.NoError(t, err)
	}
	return files
}

func TestStoredDataKeepsItsBytes(t *testing.T) {
	for kind, rewrite := range rewriters {
		for path, stored := range goldenFiles(t, kind) {
			if kind == "assignment" && strings.Contains(string(stored), `"exact"`) {
				continue // no digest covers it, and stored_test.go checks what it means
			}
			written, err := rewrite(stored)
			require.NoError(t, err, path)
			require.Equal(t, string(stored), string(written), path)
		}
	}
}

// FuzzWhatDecodesCanBeStored checks that a second read and write changes nothing.
func FuzzWhatDecodesCanBeStored(f *testing.F) {
	for kind := range rewriters {
		for _, stored := range goldenFiles(f, kind) {
			f.Add(stored)
		}
	}
	f.Add([]byte(`{"services":[null,{"part":"1","consent":{"keepFiles":true}}],"homes":null,"original":["x"]}`))
	f.Add([]byte(`{"revisions":[{"strategy":null,"routes":[null,{"Upstream":"a {\"login\":1}","unreadable":7}]}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		for kind, rewrite := range rewriters {
			first, err := rewrite(text)
			if err != nil {
				continue
			}
			second, err := rewrite(first)
			require.NoError(t, err, kind)
			require.Equal(t, string(first), string(second), kind)
		}
	})
}
