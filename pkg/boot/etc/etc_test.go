package etc

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

type node struct {
	Store
	Boot
	t *testing.T
}

func newNode(t *testing.T) *node {
	return &node{Store(t.TempDir()), Boot{Defaults: t.TempDir(), Imports: t.TempDir(), MachineID: "id"}, t}
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) boot(slot string) bool {
	n.t.Helper()
	n.Slot = slot
	restored, problems := n.Prepare(n.Boot)
	if problems != nil {
		n.t.Fatal(problems)
	}
	return restored
}

func (n *node) write(dir, name, text string) {
	n.t.Helper()
	path := filepath.Join(dir, name)
	n.must(os.MkdirAll(filepath.Dir(path), 0o750))
	n.must(os.WriteFile(path, []byte(text), 0o640))
}

// expect checks a file of the layer; "" stands for none.
func (n *node) expect(name, want string) {
	n.t.Helper()
	if got, err := os.ReadFile(filepath.Join(n.Upper(), name)); string(got) != want {
		n.t.Errorf("%s holds %q (%v), want %q", name, got, err, want)
	}
}

func TestLastEditWins(t *testing.T) {
	n := newNode(t)
	n.write(n.Imports, "a/b", "imported")
	n.write(n.Imports, "edited", "imported")
	n.boot("A")
	n.expect("a/b", "imported")
	n.write(n.Upper(), "a/b", "edit")
	n.write(n.Upper(), "edited", "edit")
	n.boot("A")
	n.expect("a/b", "edit")
	n.write(n.Imports, "a/b", "imported again")
	n.boot("A")
	n.expect("a/b", "imported again")
	n.must(os.RemoveAll(n.Imports))
	n.boot("A")
	n.expect("a/b", "")
	n.expect("edited", "edit")
}

func TestImportReplacesOtherTypes(t *testing.T) {
	n := newNode(t)
	n.write(n.Upper(), "directory/file", "old")
	n.write(n.Upper(), "file", "old")
	n.write(n.Upper(), "target", "untouched")
	n.must(os.Symlink("target", n.Upper()+"/link"))
	n.must(os.Symlink("target", n.Imports+"/newlink"))
	for _, name := range []string{"directory", "file/inside", "link"} {
		n.write(n.Imports, name, "new")
	}
	n.boot("A")
	for name, want := range map[string]string{"directory": "new", "file/inside": "new", "link": "new", "target": "untouched", "newlink": "untouched"} {
		n.expect(name, want)
	}
	for name, want := range map[string]fs.FileMode{"link": 0o640, "file": fs.ModeDir | 0o750} {
		info, err := os.Lstat(filepath.Join(n.Upper(), name))
		if n.must(err); info.Mode() != want {
			t.Errorf("%s has mode %v, want %v", name, info.Mode(), want)
		}
	}
}

func TestFallbackRestores(t *testing.T) {
	for _, c := range []struct {
		name, want string
		then       func(*node)
	}{
		{"fallback", "old", func(n *node) { n.boot("B") }},
		{"rollback after a healthy boot", "new", func(n *node) { n.must(n.Commit()) }},
		{"interrupted restore", "old", func(n *node) { n.must(os.Rename(n.path(current), n.path(failed))) }},
		{"interrupted restore, then the new slot", "old", func(n *node) { n.must(os.Rename(n.path(current), n.path(failed))); n.boot("B") }},
		{"interrupted commit", "new", func(n *node) { n.must(os.Remove(n.path(previous, "slot"))) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(t)
			n.boot("A")
			n.write(n.Upper(), "file", "old")
			n.boot("B")
			n.expect("file", "old")
			n.write(n.Upper(), "file", "new")
			c.then(n)
			if restored := n.boot("A"); restored != (c.want == "old") {
				t.Errorf("restored = %v", restored)
			}
			n.expect("file", c.want)
		})
	}
}

func TestFallbackKeepsDeletions(t *testing.T) {
	n := newNode(t)
	n.boot("A")
	if err := unix.Mknod(n.Upper()+"/gone", unix.S_IFCHR, 0); err != nil {
		need.Missing(t, "whiteouts in the temporary directory ("+err.Error()+")")
	}
	n.boot("B")
	n.boot("A")
	if changes, err := n.Changes(); err != nil || !slices.Equal(changes, []Change{{"/etc/gone", true}}) {
		t.Errorf("%v, %v", changes, err)
	}
}

func TestAccountsMergeByEntry(t *testing.T) {
	n := newNode(t)
	n.write(n.Defaults, "passwd", "root:x:0:0::/:/bin/sh\ncore:x:1000:1000::/:/bin/sh\nnew:x:990:990::/:/bin/false\n")
	n.write(n.Defaults, "group", "wheel:x:27:core\nnew:x:990:core\n")
	n.write(n.Imports, "passwd", "# mine\nroot:x:0:0::/:/bin/bash\nops:x:1001:1001::/:/bin/sh")
	n.write(n.Upper(), "group", "wheel:x:27:ops\n")
	n.boot("A")
	n.boot("A")
	n.expect("passwd", "# mine\nroot:x:0:0::/:/bin/bash\nops:x:1001:1001::/:/bin/sh\nnew:x:990:990::/:/bin/false\n")
	n.expect("group", "wheel:x:27:ops\nnew:x:990:\n")

	n.write(n.Upper(), "group", "wheel:x:27:\nmine:x:990:\n")
	if _, problems := n.Prepare(n.Boot); len(problems) != 1 || !strings.Contains(problems[0].Error(), "new needs ID 990, which mine has") {
		t.Errorf("a conflict gave %v", problems)
	}
}
