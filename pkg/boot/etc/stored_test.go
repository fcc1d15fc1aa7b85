package etc

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyAnEmptyLocaltimeDirectoryGoes(t *testing.T) {
	for _, c := range []struct {
		name  string
		make  func(path string) error
		stays bool
	}{
		{"empty directory", func(path string) error { return os.Mkdir(path, 0o755) }, false},
		{"directory with content", func(path string) error { return os.MkdirAll(path+"/kept", 0o755) }, true},
		{"link", func(path string) error { return os.Symlink("../usr/share/zoneinfo/Asia/Tokyo", path) }, true},
		{"file", func(path string) error { return os.WriteFile(path, []byte("TZif"), 0o644) }, true},
	} {
		n := newNode(t)
		n.boot("A")
		path := filepath.Join(n.Upper(), "localtime")
		n.must(c.make(path))
		n.boot("B")
		if _, err := os.Lstat(path); (err == nil) != c.stays {
			t.Errorf("%s: stays is %v, want %v", c.name, err == nil, c.stays)
		}
	}
}
