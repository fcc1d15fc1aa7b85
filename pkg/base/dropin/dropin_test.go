package dropin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFiles(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"etc/b.conf", "etc/c.txt", "usr/a.conf", "usr/b.conf", "single"} {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	files, err := Files([]string{root + "/etc", root + "/none", root + "/usr", root + "/single"})
	got := strings.ReplaceAll(strings.Join(files, " "), root+"/", "")
	if want := "usr/a.conf etc/b.conf single"; err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
