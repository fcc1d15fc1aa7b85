package provision

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/node/internal/fetch"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/rootfs"
)

const (
	butane    = "variant: fcos\nversion: 1.5.0\n"
	cloud     = "#cloud-config\n"
	publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDrQUUe8tpojXOKy7S9TEfte+bxkcgo3hD+iWkNA57EZ"
)

var applets = strings.Fields("awk bash box boxd chown cp docker env etcdctl grep install podman rm sh sshd sync touch")

// A testNode is a directory laid out as a node before its first boot.
type testNode struct {
	Node
	t             *testing.T
	drive         source.Data
	log, commands strings.Builder
}

func newNode(t *testing.T) *testNode {
	need.Root(t)
	n := &testNode{t: t}
	n.Root, n.Log = t.TempDir(), &n.log
	n.Run = func(command ...string) error { n.commands.WriteString(strings.Join(command, " ") + "\n"); return nil }
	n.Host = source.Host{Root: os.DirFS(n.Root), Drives: func() (source.Data, error) { return n.drive, nil }, Client: fetch.Client{Timeout: time.Minute}}
	n.must(os.CopyFS(n.Root, rootfs.Files))
	for _, dir := range []string{"var/home/core", "var/opt", "run/systemd", "var/lib/corebox/overlay/current/upper", stateDir} {
		n.must(os.MkdirAll(n.path(dir), 0o755))
	}
	for _, applet := range applets {
		n.write("/usr/bin/"+applet, "")
	}
	n.write("/usr/share/zoneinfo/Asia/Tokyo", "")
	for name, target := range plan.Links() {
		n.must(os.Symlink(target, n.path(name)))
	}
	n.must(n.state().Begin())
	return n
}

func (n *testNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatalf("%v\n%s", err, &n.log)
	}
}

func (n *testNode) write(name, text string) {
	n.t.Helper()
	n.must(os.MkdirAll(filepath.Dir(n.path(name)), 0o755))
	n.must(os.WriteFile(n.path(name), []byte(text), 0o644))
}

func (n *testNode) boot(config string) error {
	n.drive.Name, n.drive.Config = "f", []byte(config)
	return n.Boot(n.t.Context())
}

func (n *testNode) apply(config string, trial time.Duration) error {
	_, err := n.Apply(n.t.Context(), Document{Name: "f", Text: []byte(config)}, trial)
	return err
}

// describe returns an entry as "file 0644 0:0 <content>".
func (n *testNode) describe(name string) string {
	e, err := n.tree().Lookup(name)
	n.must(err)
	return e.String() + " <" + string(e.Data) + ">"
}

// expect takes pairs of a path and a part of its description.
func (n *testNode) expect(pairs ...string) {
	n.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got := n.describe(pairs[i]); !strings.Contains(got, pairs[i+1]) {
			n.t.Errorf("%s is %q, want %q", pairs[i], got, pairs[i+1])
		}
	}
}

// unchanged returns a function that checks that all but /run is still as it is now.
func (n *testNode) unchanged() func() {
	snapshot := func() map[string]string {
		all := map[string]string{}
		n.must(fs.WalkDir(n.Host.Root, ".", func(name string, _ fs.DirEntry, err error) error {
			if !strings.HasPrefix(name, "run") {
				all[name] = n.describe("/" + name)
			}
			return err
		}))
		return all
	}
	before := snapshot()
	return func() {
		n.t.Helper()
		if after := snapshot(); !maps.Equal(before, after) {
			maps.DeleteFunc(after, func(name, text string) bool { return before[name] == text })
			n.t.Errorf("the node has changed: %q", after)
		}
	}
}

func sample(t testing.TB, name string) string {
	text, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
