package cli

import (
	"os"
	"path/filepath"
	"testing"
)

var table = Table{{Name: "cat"}, {Name: "corebox"}, {Name: "sha256sum"}, {Name: "true"}}

func TestCalled(t *testing.T) {
	for _, test := range []struct {
		argv []string
		name string
		rest int
	}{
		{[]string{"/usr/bin/cat", "a"}, "cat", 1},
		{[]string{"-sh"}, "sh", 0},
		{[]string{"corebox", "cat", "a", "b"}, "cat", 2},
		{[]string{"corebox", "--list"}, "corebox", 1},
		{nil, "corebox", 0},
	} {
		if name, rest := Called(test.argv); name != test.name || len(rest) != test.rest {
			t.Errorf("Called(%q) = %s %q", test.argv, name, rest)
		}
	}
}

func TestFollowLinks(t *testing.T) {
	dir := t.TempDir()
	for link, target := range map[string]string{"cat": "corebox", "show": "cat", "list": dir + "/show", "loop": "loop", "lost": "nowhere"} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", "/nonexistent:"+dir)
	for path, want := range map[string]string{"list": "cat", dir + "/show": "cat", "loop": "", "lost": "", "absent": "", dir + "/cat": ""} {
		if a, _ := table.FollowLinks(path); a.Name != want {
			t.Errorf("FollowLinks(%s) = %q, want %q", path, a.Name, want)
		}
	}
}

func TestNearest(t *testing.T) {
	for typed, want := range map[string]string{"cta": "cat", "sha265sum": "sha256sum", "treu": "true", "zzzzzz": "", "x": ""} {
		if near := table.Nearest(typed); near != want {
			t.Errorf("Nearest(%s) = %q, want %q", typed, near, want)
		}
	}
}
