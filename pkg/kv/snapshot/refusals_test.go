package snapshot

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
	"github.com/corebox-os/corebox/pkg/kv/server"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestALogThatDivergesIsNotRestored(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*tail.Entry)
		want   string
	}{
		"a lost write":              {func(e *tail.Entry) { e.Data = nil }, "leads to revision 1, but the store had 2"},
		"a write that failed":       {func(e *tail.Entry) { e.Revision-- }, "leads to revision 2, but the store had 1"},
		"no request":                {func(e *tail.Entry) { e.Data, e.Revision = []byte{0xff}, 1 }, "wire-format"},
		"a later release's request": {func(e *tail.Entry) { e.Data, e.Revision = []byte("\xfa\xff\x7f\x00"), 1 }, "or a later one"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startShipping(t, time.Hour, 0)
			s.stop()
			first := s.member.Tail().Newest()
			s.put("key", 1)
			s.put("key", 2)
			entries, _ := s.member.Tail().From(first, 1<<20)
			c.change(&entries[slices.IndexFunc(entries, func(e tail.Entry) bool { return e.Revision == 2 })])
			s.tail = tail.New(1 << 20)
			for _, e := range entries {
				s.tail.Append(e)
			}
			s.takeOver()
			s.caughtUp()
			dir := t.TempDir() + "/data"
			for _, inspect := range []func(Keys) error{nil, func(Keys) error { return nil }} {
				_, err := s.open().Restore(t.Context(), Point{}, Options{Member: server.Config{Dir: dir}, Inspect: inspect})
				require.ErrorContains(t, err, c.want)
				require.NoDirExists(t, dir)
			}
			for range 2 { // the second time, a snapshot follows the entry
				results, err := s.open().Replay(t.Context(), t.TempDir())
				require.NoError(t, err)
				require.ErrorContains(t, results[0].Err, c.want)
				_, err = s.tail.Demand(t.Context())
				require.NoError(t, err)
			}
		})
	}
}

func withSum(store []byte) []byte {
	sum := sha256.Sum256(store)
	return slices.Concat(store, sum[:])
}

// snapshots returns a sound file, one whose checksum is wrong, and one with the right checksum of a damaged store.
func snapshots(t *testing.T) (sound, wrongSum, damaged []byte) {
	store, err := os.ReadFile(unpack(t, "etcd-3.7") + "/member/snap/db")
	require.NoError(t, err)
	sound, wrongSum = withSum(store), slices.Concat(store, make([]byte, sha256.Size))
	clear(store[8192:])
	return sound, wrongSum, withSum(store)
}

func fileWith(t *testing.T, content []byte) string {
	path := t.TempDir() + "/snapshot.db"
	require.NoError(t, os.WriteFile(path, content, 0o600))
	return path
}

func TestARefusedRestoreLeavesNothing(t *testing.T) {
	sound, wrongSum, damaged := snapshots(t)
	for name, c := range map[string]struct {
		file []byte
		Options
	}{
		"a damaged store":                     {damaged, Options{}},
		"a salvage with a wrong checksum":     {wrongSum, Options{AcceptDamage: true}},
		"keys that the caller refuses":        {sound, Options{Inspect: func(Keys) error { return errors.New("another cluster's") }}},
		"a salvage that the caller refuses":   {sound, Options{AcceptDamage: true, Inspect: func(Keys) error { return errors.New("another cluster's") }}},
		"a member that is not in its cluster": {sound, Options{Member: server.Config{Name: "m2", InitialCluster: member.InitialCluster}}},
	} {
		c.Member.Dir = t.TempDir() + "/data"
		require.Error(t, Restore(fileWith(t, c.file), c.Options), name)
		require.NoDirExists(t, c.Member.Dir, name)
	}
}

func TestARestoreSharesItsDirectoryWithNobody(t *testing.T) {
	sound, _, _ := snapshots(t)
	file, config := fileWith(t, sound), server.Config{Dir: t.TempDir()}
	err := Restore(file, Options{Member: config, Inspect: func(Keys) error {
		require.ErrorContains(t, Restore(file, Options{Member: config}), "another restore")
		return os.WriteFile(config.Dir+"/db", []byte("started"), 0o600)
	}})
	require.ErrorContains(t, err, "not empty")
	require.Equal(t, "db=started", fsynctest.Files(t, config.Dir))
	err = Restore(file, Options{Member: config, Inspect: func(Keys) error { return errors.New("it works in a directory that is in use") }})
	require.ErrorContains(t, err, "not empty")
}

// A sender is a member that sends a given snapshot.
type sender struct {
	clientv3.Maintenance
	snapshot []byte
}

func (s sender) SnapshotWithVersion(context.Context) (*clientv3.SnapshotResponse, error) {
	return &clientv3.SnapshotResponse{Snapshot: io.NopCloser(bytes.NewReader(s.snapshot))}, nil
}

func TestOnlyASoundSnapshotReplacesTheLastOne(t *testing.T) {
	sound, wrongSum, damaged := snapshots(t)
	file := fileWith(t, []byte("last"))
	for _, bad := range [][]byte{wrongSum, damaged, sound[:len(sound)-sha256.Size]} {
		_, err := Save(t.Context(), sender{snapshot: bad}, file)
		require.Error(t, err)
		require.Equal(t, "snapshot.db=last", fsynctest.Files(t, filepath.Dir(file)))
	}
	_, err := Save(t.Context(), sender{snapshot: sound}, file)
	require.NoError(t, err)
	require.NoError(t, Restore(file, Options{Member: server.Config{Dir: t.TempDir()}}))
}

func TestAFailedSyncFailsASaveOrARestore(t *testing.T) {
	sound, _, _ := snapshots(t)
	file := fileWith(t, sound)
	save := func(dir string) error {
		_, err := Save(t.Context(), sender{snapshot: sound}, dir+"/saved")
		return err
	}
	restore := func(dir string) error { return Restore(file, Options{Member: server.Config{Dir: dir + "/data"}}) }
	for _, c := range []struct {
		operation func(dir string) error
		failing   string
	}{{save, "/saved.part"}, {save, ""}, {restore, "/data/" + stagingName + "/db"}, {restore, "/data"}, {restore, ""}} {
		dir := t.TempDir()
		err := fsynctest.Intercept(t, func() error { return c.operation(dir) }, func(_, path string) unix.Errno {
			if path == dir+c.failing {
				return unix.EIO
			}
			return 0
		})
		require.ErrorIs(t, err, unix.EIO, c.failing)
	}
}

func TestOnlyABadSnapshotIsPassedOver(t *testing.T) {
	backups, _ := released(t)
	backups.OnBadSnapshot(func(err error) { t.Errorf("a sound snapshot is blamed for: %v", err) })
	_, err := backups.Restore(t.Context(), Point{}, Options{Member: server.Config{Dir: t.TempDir()}, Inspect: func(Keys) error { return io.EOF }})
	require.ErrorIs(t, err, io.EOF)
}

func TestAReplayStopsWhenItCannotWrite(t *testing.T) {
	file, err := backend.Open(unpack(t, "data-0.4.0") + "/data/db")
	require.NoError(t, err)
	machine, err := apply.Load(file)
	require.NoError(t, err)
	defer func() { _ = file.Close() }()
	r := replayer{file: file, machine: machine, unflushed: flushBytes}
	replay := func() error { return r.apply(tail.Entry{Revision: machine.Store.Revision()}) }
	require.ErrorIs(t, fsynctest.Intercept(t, replay, func(string, string) unix.Errno { return unix.EIO }), unix.EIO)
}

func TestDamageIsRestoredOnlyIfItIsAccepted(t *testing.T) {
	store, err := os.ReadFile(unpack(t, "data-0.4.0") + "/data/db")
	require.NoError(t, err)
	require.Contains(t, string(store), "blue")
	file := fileWith(t, withSum(bytes.ReplaceAll(store, []byte("blue"), []byte("glue"))))
	config := server.Config{Dir: t.TempDir()}
	require.ErrorIs(t, Restore(file, Options{Member: config}), backend.ErrDamaged)
	require.NoError(t, Restore(file, Options{Member: config, AcceptDamage: true}))
}
