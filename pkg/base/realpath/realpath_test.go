package realpath

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestResolve(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	os.MkdirAll("a/b", 0o755)
	os.WriteFile("a/file", nil, 0o644)
	for link, target := range map[string]string{"up": "a/b/..", "abs": dir + "/a/b", "lost": "gone/far", "new": "a/new", "loop": "loop"} {
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		path           string
		all, most, any string // below dir, or an error number's text
	}{
		{"a/b", "a/b", "a/b", "a/b"},
		{"./up//file", "a/file", "a/file", "a/file"},
		{"abs/../file", "a/file", "a/file", "a/file"},
		{"a/gone", "ENOENT", "a/gone", "a/gone"},
		{"a/gone/", "ENOENT", "a/gone", "a/gone"},
		{"a/gone/x", "ENOENT", "ENOENT", "a/gone/x"},
		{"new", "ENOENT", "a/new", "a/new"},
		{"lost", "ENOENT", "ENOENT", "gone/far"},
		{"a/file/", "ENOTDIR", "ENOTDIR", "a/file"},
		{"loop", "ELOOP", "ELOOP", "loop"},
		{"", "ENOENT", "ENOENT", "ENOENT"},
	} {
		for must, want := range []string{test.all, test.most, test.any} {
			got, err := Resolve(test.path, Must(must))
			switch {
			case errors.Is(err, syscall.ENOENT):
				got = "ENOENT"
			case errors.Is(err, syscall.ENOTDIR):
				got = "ENOTDIR"
			case errors.Is(err, syscall.ELOOP):
				got = "ELOOP"
			}
			if got = strings.TrimPrefix(got, dir+"/"); got != want {
				t.Errorf("Resolve(%q, %d) = %s, %v, want %s", test.path, must, got, err, want)
			}
		}
	}
}
