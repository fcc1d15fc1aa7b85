package server

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

const keyCount = 40

func valueOf(key int) []byte { return bytes.Repeat(fmt.Appendf(nil, "<%03d>", key), 200) }

func keyOf(key int) []byte { return fmt.Appendf(nil, "key%03d", key) }

// filledGroup has keys whose values are in each member's file, once, and not in its memory.
func filledGroup(t *testing.T, names ...string) *group {
	// A resync must succeed within ten election timeouts, also on a slow disk.
	g := readyGroup(t, func(c *Config) { c.ValueCache, c.Election = 2, time.Second }, names...)
	var puts []*etcdserverpb.RequestOp
	for key := range keyCount {
		puts = append(puts, putOp(keyOf(key), valueOf(key)))
	}
	g.wait("the keys are written", func() bool {
		_, err := g.members["a"].Do(t.Context(), &etcdserverpb.InternalRaftRequest{Txn: &etcdserverpb.TxnRequest{Success: puts}})
		return err == nil
	})
	for _, n := range g.members {
		g.wait("the keys are stored", func() bool { return n.has("key000") && present(n.file("db.manifest")) })
		require.NoError(t, n.Defragment(t.Context()))
	}
	return g
}

func putOp(key, value []byte) *etcdserverpb.RequestOp {
	return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: key, Value: value}}}
}

// swapOf writes the key "target" if key 20 has its value.
func swapOf() *etcdserverpb.InternalRaftRequest {
	compare := &etcdserverpb.Compare{Key: keyOf(20), Target: etcdserverpb.Compare_VALUE, TargetUnion: &etcdserverpb.Compare_Value{Value: valueOf(20)}}
	return &etcdserverpb.InternalRaftRequest{Txn: &etcdserverpb.TxnRequest{
		Compare: []*etcdserverpb.Compare{compare}, Success: []*etcdserverpb.RequestOp{putOp([]byte("target"), []byte("swapped"))},
	}}
}

// spoil changes a byte of each copy of a text in a file, or zeroes its page.
func spoil(t *testing.T, path string, text []byte, wholePage bool) {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, bytes.Contains(data, text))
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	for at := range data {
		switch {
		case !bytes.HasPrefix(data[at:], text):
		case wholePage:
			_, err = file.WriteAt(make([]byte, 4096), int64(at/4096*4096))
		default:
			_, err = file.WriteAt([]byte{'!'}, int64(at+1))
		}
		require.NoError(t, err)
	}
	require.NoError(t, file.Close())
}

func readValue(view *mvcc.View, key []byte) (value []byte, err error) {
	defer mvcc.Catch(func(cause error) { err = cause })
	v, err := view.Get(key, 0)
	if v == nil {
		return nil, err
	}
	return v.Value(), nil
}

// lostKeys wants every other key to have its value.
func lostKeys(t *testing.T, s *Server) (lost []int) {
	view, err := s.Read(t.Context())
	require.NoError(t, err)
	for key := range keyCount {
		value, err := readValue(view, keyOf(key))
		if errors.Is(err, mvcc.ErrLost) {
			lost = append(lost, key)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, valueOf(key), value)
	}
	return lost
}

func TestOnlyMemberServesWhatIsIntact(t *testing.T) {
	for _, wholePage := range []bool{false, true} {
		g := filledGroup(t, "a")
		a := g.members["a"]
		spoil(t, a.file("db"), valueOf(20), wholePage)
		lost := lostKeys(t, a.Server)
		require.Contains(t, lost, 20)
		require.LessOrEqual(t, len(lost), 4)
		require.Len(t, a.Alarms(), 1)
		require.ErrorIs(t, a.try(t, "more", 1), rpctypes.ErrGRPCCorrupt)

		g.kill("a")
		a = g.start(a.config)
		require.Len(t, a.Alarms(), 1)
		require.Equal(t, lost, lostKeys(t, a.Server))
		g.ready("a")

		g.kill("a")
		loss, err := SalvageWith(a.file("db"), filepath.Join(t.TempDir(), "db"), nil)
		require.NoError(t, err)
		require.Len(t, loss.Keys, len(lost))
		require.Empty(t, loss.Holes)
	}
}

func TestWhateverMeetsDamageReportsIt(t *testing.T) {
	for name, meet := range map[string]func(*node) error{
		"defragment": func(n *node) error { return n.Defragment(t.Context()) },
		"hash":       func(n *node) error { _, err := n.Hash(t.Context()); return err },
		"hashkv":     func(n *node) error { _, _, _, err := n.HashKV(t.Context(), 0); return err },
		"compare":    func(n *node) error { _, err := n.Do(t.Context(), swapOf()); return err },
		"previous value": func(n *node) error {
			_, err := n.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Key: keyOf(20), PrevKv: true}})
			v, _ := n.View().Get(keyOf(20), 0)
			require.EqualValues(t, 2, v.Count, "the put counts once")
			return err
		},
		"compaction": func(n *node) error {
			require.NoError(t, n.try(t, "key020", 1))
			_, err := n.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Compaction: &etcdserverpb.CompactionRequest{Revision: n.View().Rev}})
			require.NoError(t, err)
			return n.Sync(t.Context())
		},
	} {
		for _, wholePage := range []bool{false, true} {
			g := filledGroup(t, "a")
			a := g.members["a"]
			spoil(t, a.file("db"), valueOf(20), wholePage)
			require.Error(t, meet(a), name)
			require.ErrorIs(t, a.Damage(), backend.ErrDamaged, name)
			g.wait("the alarm", func() bool { return a.hasAlarm(etcdserverpb.AlarmType_CORRUPT) })
			value, err := readValue(a.View(), keyOf(3))
			require.NoError(t, err, name)
			require.Equal(t, valueOf(3), value, name)
			g.kill("a")
		}
	}
}

// unflushedCopy is a crashCopy in which only the log has what write does.
func unflushedCopy(g *group, write func()) string {
	t, n := g.t, g.members["a"]
	require.NoError(t, n.Sync(t.Context()))
	defer n.stallFlusher(g)()
	write()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(n.config.Dir)))
	return dir
}

func TestAcknowledgedWriteThatCannotBeRepeatedIsNamed(t *testing.T) {
	g := filledGroup(t, "a")
	a := g.members["a"]
	dir := unflushedCopy(g, func() {
		_, err := a.Do(t.Context(), swapOf())
		require.NoError(t, errors.Join(err, a.try(t, "later", 3)))
	})
	spoil(t, filepath.Join(dir, "db"), valueOf(20), false)
	loss, err := SalvageWith(filepath.Join(dir, "db"), filepath.Join(t.TempDir(), "db"), nil)
	require.NoError(t, err)
	require.Equal(t, [][]byte{keyOf(20), []byte("target")}, loss.Keys)

	s := start(t, dir)
	require.Equal(t, []int{20}, lostKeys(t, s))
	_, err = readValue(s.View(), []byte("target"))
	require.ErrorIs(t, err, mvcc.ErrLost)
	later, err := readValue(s.View(), []byte("later"))
	require.NoError(t, err)
	require.Len(t, later, 3)
}

func lastSegment(t *testing.T, dir string) string {
	segments, err := filepath.Glob(filepath.Join(dir, "log", "log-*"))
	require.NoError(t, err)
	return slices.Max(segments)
}

func TestDamagedLogOfTheOnlyMember(t *testing.T) {
	g := filledGroup(t, "a")
	a := g.members["a"]
	write := func() { require.NoError(t, a.try(t, "acknowledged", 1)) }

	dir := unflushedCopy(g, write)
	spoil(t, lastSegment(t, dir), valueOf(20), true) // the database has that
	s := start(t, dir)
	require.Empty(t, lostKeys(t, s))
	require.True(t, (&node{Server: s}).has("acknowledged"))

	dir = unflushedCopy(g, func() { require.NoError(t, a.try(t, "only in the log", 1)) })
	spoil(t, lastSegment(t, dir), []byte("only in the log"), false)
	_, err := Start(Config{Dir: dir, Log: a.config.Log})
	require.ErrorContains(t, err, "only the log had the entries")
	loss, err := SalvageWith(filepath.Join(dir, "db"), filepath.Join(t.TempDir(), "db"), nil)
	require.NoError(t, err)
	require.Len(t, loss.Holes, 1)
}

// resume starts a member again that has ended with damage, as the daemon does.
func (g *group) resume(n *node) *node {
	g.wait("the member stops", func() bool { return closed(n.Done()) })
	config := n.config
	require.ErrorAs(g.t, n.halt(), &config.Resync)
	next := g.start(config)
	next.config.Resync = nil
	return next
}

func (g *group) requireRejoined(old, next *node) {
	require.NotEqual(g.t, old.ID(), next.ID())
	g.ready(next.config.Name)
	g.wait("it votes", func() bool { return slices.Contains(next.Cluster().Voters(), next.ID()) })
	g.write(next, "again")
	require.Empty(g.t, next.Alarms())
	require.FileExists(g.t, backend.Damaged(next.file("db")))
	value, err := readValue(next.View(), keyOf(20))
	require.NoError(g.t, err)
	require.Equal(g.t, valueOf(20), value)
}

func TestMemberThatCannotDecideGetsANewCopy(t *testing.T) {
	t.Parallel()
	g := filledGroup(t, "a", "b", "c")
	a, c := g.members["a"], g.members["c"]
	g.withoutRepairRoutes("a", "b")
	spoil(t, c.file("db"), valueOf(20), false)
	g.wait("the swap", func() bool { _, err := a.Do(t.Context(), swapOf()); return err == nil })
	next := g.resume(c)
	require.False(t, c.has("target"), "it has guessed")
	g.requireRejoined(c, next)
	require.True(t, next.has("target"))
}

func TestMemberWithoutItsLogGetsANewCopy(t *testing.T) {
	t.Parallel()
	g := filledGroup(t, "a", "b", "c")
	c := g.members["c"]
	g.kill("c")
	require.NoError(t, os.Truncate(lastSegment(t, c.config.Dir), 100))
	g.requireRejoined(c, g.start(c.config))
}

// It stores nothing, so it must not wait for its flusher, however much it has to catch up with.
func TestDamagedMemberThatIsBehind(t *testing.T) {
	t.Parallel()
	g := filledGroup(t, "a", "b", "c")
	a, b, c := g.members["a"], g.members["b"], g.members["c"]
	g.kill("c")
	for range 8 {
		g.wait("a large write", func() bool { return a.try(t, "large", 300<<10) == nil })
	}
	g.kill("b")
	spoil(t, c.file("db"), valueOf(20), false)
	spoil(t, a.file("db"), valueOf(20), false)
	c.config.MemoryQuota = 16 << 20
	c = g.start(c.config)
	require.Less(t, c.backlogLimit(), int64(8*300<<10))
	g.wait("the cluster's alarm", func() bool { return c.hasAlarm(etcdserverpb.AlarmType_CORRUPT) })
	require.True(t, c.has("large"))

	g.start(b.config)
	g.requireRepaired()
}

// With a new log, the member would have forgotten its vote.
func TestEmptyDatabaseWithoutALogIsRefused(t *testing.T) {
	g := filledGroup(t, "a")
	a := g.members["a"]
	g.kill("a")
	require.NoError(t, os.Truncate(a.file("db"), 0))
	require.NoError(t, each(a.config.Dir, os.Remove))
	require.NoError(t, os.Remove(a.file("log/end")))
	before := contents(t, a.config.Dir)
	_, err := Start(a.config)
	require.ErrorContains(t, err, "needs a backup")
	require.Equal(t, before, contents(t, a.config.Dir))
}

func TestFailedResyncStopsNoWrites(t *testing.T) {
	t.Parallel()
	g := filledGroup(t, "a", "b", "c")
	a, c := g.members["a"], g.members["c"]
	g.kill("c")
	g.withoutRepairRoutes("a", "b")
	spoil(t, c.file("db"), valueOf(20), false)
	require.NoError(t, os.MkdirAll(c.file(askedFile+"/in the way"), 0o700)) // as on a full disk
	c = g.resume(g.start(c.config))
	require.True(t, c.resyncFailed)
	g.wait("an alarm from when it was needed", func() bool { return a.raiseCorrupt(t.Context(), c.ID()) == nil })
	g.write(a, "meanwhile")

	require.NoError(t, os.RemoveAll(c.file(askedFile)))
	overdue := &repairer{Server: c.Server}
	g.wait("the next attempt", func() bool { _ = overdue.check(t.Context()); return closed(c.Done()) })
	g.requireRejoined(c, g.resume(c))
}

func TestDeletedFilesAreDamage(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"db", "log"} {
		g := filledGroup(t, "a")
		a := g.members["a"]
		require.NoError(t, os.Rename(a.file(name), a.file("gone")))
		g.wait("the alarm", func() bool { return a.hasAlarm(etcdserverpb.AlarmType_CORRUPT) })
		require.ErrorContains(t, a.Damage(), "has been deleted")
		require.Empty(t, lostKeys(t, a.Server), "they can be exported")
	}
}

func TestMemberWithDeletedFilesGetsANewCopy(t *testing.T) {
	t.Parallel()
	g := filledGroup(t, "a", "b", "c")
	for _, name := range []string{"db", "log"} {
		old := g.members["c"]
		require.NoError(t, os.Rename(old.file(name), filepath.Join(t.TempDir(), name)))
		next := g.resume(old)
		require.Equal(t, name == "db", old.ID() == next.ID(), name)
		g.ready("c")
		g.wait("it votes", func() bool { return slices.Contains(next.Cluster().Voters(), next.ID()) })
		g.write(next, "again")
		require.Empty(t, next.Alarms(), name)
		require.True(t, next.has("key020"), name)
	}
}

func TestChangedIdentityIsRefused(t *testing.T) {
	g := readyGroup(t, nil, "a")
	a := g.members["a"]
	g.kill("a")
	data, err := os.ReadFile(identityFile(a.config.Dir))
	require.NoError(t, err)
	data = bytes.Replace(data, fmt.Append(nil, a.ID()), fmt.Append(nil, a.ID()^1), 1)
	require.NoError(t, os.WriteFile(identityFile(a.config.Dir), data, 0o600))
	_, err = Start(a.config)
	require.ErrorContains(t, err, "does not match its checksum")
	require.ErrorContains(t, err, "--accept-damage")
}

func TestSalvageMissesNoLogSilently(t *testing.T) {
	g := filledGroup(t, "a")
	dir := unflushedCopy(g, func() { require.NoError(t, g.members["a"].try(t, "only in the log", 1)) })
	log, moved := filepath.Join(dir, "log"), filepath.Join(dir, "moved")
	salvage := func() (Salvaged, error) {
		return SalvageWith(filepath.Join(dir, "db"), filepath.Join(t.TempDir(), "db"), nil)
	}
	whole, err := salvage()
	require.NoError(t, err)
	require.Empty(t, whole.Holes)
	requireWarning := func() {
		loss, err := salvage()
		require.NoError(t, err)
		require.Equal(t, whole.Revision-1, loss.Revision)
		require.Contains(t, strings.Join(loss.Holes, ""), "the last writes may be lost")
	}

	require.NoError(t, each(dir, os.Remove))
	requireWarning()
	require.NoError(t, os.RemoveAll(log))
	requireWarning()
	require.NoError(t, os.Symlink(moved, log))
	_, err = salvage()
	require.ErrorContains(t, err, "move it back to "+moved)
}

func TestKillAfterAskingForASeat(t *testing.T) {
	t.Parallel()
	g := filledGroup(t, "a", "b", "c")
	c := g.members["c"]
	g.kill("c")
	urls := c.damageError(nil).peerURLs
	require.NoError(t, os.WriteFile(c.file(askedFile), []byte(strings.Join(urls, "\n")), 0o600))
	_, err := c.askForNewSeat(urls)
	require.NoError(t, err)
	g.requireRejoined(c, g.start(c.config))
}

func TestDamageBeforeThePromotionCostsNoVote(t *testing.T) {
	t.Parallel()
	g := filledGroup(t, "a", "b", "c")
	a, c := g.members["a"], g.members["c"]
	g.kill("c")
	urls := c.damageError(nil).peerURLs
	first, err := c.askForNewSeat(urls)
	require.NoError(t, err)
	published := &membershippb.ClusterMemberAttrSetRequest{Member_ID: first.Member, MemberAttributes: &membershippb.Attributes{Name: "c", ClientUrls: c.config.ClientURLs}}
	g.wait("the learner has taken part", func() bool {
		_, _ = a.Do(t.Context(), &etcdserverpb.InternalRaftRequest{ClusterMemberAttrSet: published})
		return len(a.Cluster().Member(first.Member).GetClientURLs()) > 0 && len(g.members["b"].Cluster().Member(first.Member).GetClientURLs()) > 0
	})
	require.NoError(t, os.WriteFile(c.file(askedFile), []byte(strings.Join(urls, "\n")), 0o600))
	next := g.start(c.config)
	require.NotEqual(t, first.Member, next.ID())
	g.requireRejoined(c, next)
}

func TestNeededMemberNamesWhatIsLostAndServesNothingStale(t *testing.T) {
	t.Parallel()
	g := filledGroup(t, "a", "b")
	a, b := g.members["a"], g.members["b"]
	spoil(t, a.file("db"), valueOf(20), false)
	spoil(t, b.file("db"), valueOf(20), false)
	g.wait("the member is behind", func() bool {
		_, _ = a.Do(t.Context(), swapOf())
		_, err := b.Read(t.Context())
		return errors.Is(err, errBehind)
	})
	g.wait("the value is lost", func() bool {
		_, err := readValue(b.View(), keyOf(20))
		return errors.Is(err, mvcc.ErrLost)
	})
	b.sole.Store(true) // as after the removal of the other
	_, err := b.Read(t.Context())
	require.ErrorIs(t, err, errBehind)
}

func TestTailOutlastsAKill(t *testing.T) {
	a := readyGroup(t, func(c *Config) { c.KeepTail = true }, "a").members["a"]
	for range 3 { // more than the first segment
		require.NoError(t, errors.Join(a.try(t, "key", 600<<10), a.Sync(t.Context())))
	}
	want, _ := a.Tail().From(a.Tail().Oldest(), 1<<30)
	require.NoError(t, a.Sync(t.Context()))
	s, err := Start(Config{Dir: crashCopy(t, a.Server), KeepTail: true, Log: a.config.Log})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Stop()) }()
	for _, e := range want {
		got, _ := s.Tail().At(e.Index)
		require.True(t, got.Time.Equal(e.Time) && got.Revision == e.Revision && bytes.Equal(got.Data, e.Data), "entry %d", e.Index)
	}
}
