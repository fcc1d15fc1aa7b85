package server

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/replica"
)

func TestMissingFilesDestroyNothing(t *testing.T) {
	g := readyGroup(t, nil, "a")
	a := g.members["a"]
	g.write(a, "precious")
	g.kill("a")
	for _, lost := range []string{"log/*", "log/log-*", "log/member.json", "db"} {
		config := a.config
		config.Dir = t.TempDir()
		check(t, os.CopyFS(config.Dir, os.DirFS(a.config.Dir)))
		paths, err := filepath.Glob(filepath.Join(config.Dir, lost))
		check(t, err)
		for _, path := range paths {
			check(t, os.Remove(path))
		}
		before := contents(t, config.Dir)
		if _, err := Start(config); err == nil || !strings.Contains(err.Error(), "kvctl snapshot restore") {
			t.Fatalf("without %s: %v", lost, err)
		}
		if !maps.Equal(before, contents(t, config.Dir)) {
			t.Errorf("without %s, files were changed", lost)
		}
	}
}

func contents(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		all[path] = string(data)
		return err
	}))
	return all
}

func TestAnInterruptedRestoreIsNoEmptyStore(t *testing.T) {
	dir := t.TempDir()
	check(t, os.Mkdir(dir+"/.restoring", 0o700))
	if _, err := Start(Config{Dir: dir}); err == nil || !strings.Contains(err.Error(), "was interrupted") {
		t.Errorf("got %v", err)
	}
}

func TestInterruptedFirstStart(t *testing.T) {
	dir := t.TempDir()
	check(t, errors.Join(Begin(Config{Dir: dir}), os.Remove(identityFile(dir))))
	put(t, start(t, dir), "key", "value")
}

func TestRecoverKeepsAddress(t *testing.T) {
	t.Parallel()
	g := readyGroup(t, nil, "a", "b")
	g.kill("a", "b")
	config := g.members["a"].config
	_, err := Recover(Config{Dir: config.Dir})
	check(t, err)
	if members := g.start(config).Members(); len(members) != 1 || members[0].Name != "a" || !slices.Equal(members[0].PeerURLs, config.PeerURLs) {
		t.Error(members)
	}
}

// rot changes a stored key under a running member.
func (g *group) rot(n *node) {
	g.write(n, "balance=1000")
	check(g.t, n.Sync(g.t.Context()))
	file, err := os.OpenFile(n.file("db"), os.O_RDWR, 0)
	check(g.t, err)
	data, err := io.ReadAll(file)
	check(g.t, err)
	for at := range data {
		if bytes.HasPrefix(data[at:], []byte("=1000")) {
			_, err := file.WriteAt([]byte("=9"), int64(at))
			check(g.t, err)
		}
	}
	check(g.t, file.Close())
}

func TestRotLeavesLoneMemberReadable(t *testing.T) {
	g := readyGroup(t, func(c *Config) { c.CheckHashes = 50 * time.Millisecond }, "a")
	a := g.members["a"]
	g.rot(a)
	g.wait("the alarm", func() bool { return a.hasAlarm(etcdserverpb.AlarmType_CORRUPT) })
	if _, err := a.Read(t.Context()); err != nil || !a.has("balance=1000") {
		t.Error("the good copy cannot be read", err)
	}
}

func TestRotDoesNotCostTheQuorum(t *testing.T) {
	t.Parallel()
	g := readyGroup(t, nil, "a", "b", "c")
	g.kill("c")
	a, b := g.members["a"], g.members["b"]
	g.rot(b)
	check(t, a.checkStart(t.Context())) // one against one
	if err := b.verifyStore(t.Context()); !errors.Is(err, backend.ErrDamaged) {
		t.Error(err)
	}
	g.write(g.resume(b), "again")
}

func TestOldCopyStopsWithAdvice(t *testing.T) {
	g := readyGroup(t, nil, "a")
	a := g.members["a"]
	check(t, a.receive(t.Context(), &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), Term: new(uint64(9)), Commit: new(uint64(99))}))
	g.wait("the member stops", func() bool { return closed(a.Done()) })
	if err := a.halt(); !errors.Is(err, replica.ErrStaleLog) {
		t.Error(err)
	}
}

func TestDefaultPeerURLGivesWay(t *testing.T) {
	g := readyGroup(t, func(c *Config) { check(t, Begin(Config{Dir: c.Dir})) }, "a")
	if got := g.members["a"].Members()[0].PeerURLs; !slices.Equal(got, g.initial["a"]) {
		t.Error(got)
	}
}
