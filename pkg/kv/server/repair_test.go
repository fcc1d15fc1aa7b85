package server

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func repairTest(t *testing.T) {
	need.Long(t)
	t.Parallel()
}

// requireRepaired restarts members as the daemon does, until all are intact under their IDs.
func (g *group) requireRepaired() {
	g.t.Helper()
	g.wait("all members are repaired", func() bool {
		isDone := true
		for _, n := range g.members {
			if closed(n.Done()) {
				require.Equal(g.t, n.ID(), g.resume(n).ID())
			}
			isDone = n.verifyStore(g.t.Context()) == nil && isDone
		}
		return isDone
	})
	for _, n := range g.members {
		g.write(n, "again")
		require.Empty(g.t, lostKeys(g.t, n.Server))
		require.Empty(g.t, n.Alarms())
	}
	for _, n := range g.members {
		require.NoError(g.t, n.checkStart(g.t.Context()))
	}
}

// withoutRepairRoutes has members serve neither values nor copies.
func (g *group) withoutRepairRoutes(names ...string) {
	for _, name := range names {
		n := g.members[name]
		require.NoError(g.t, n.peers.Close())
		listener, err := net.Listen("tcp", strings.TrimPrefix(n.config.PeerURLs[0], "http://"))
		require.NoError(g.t, err)
		routes := http.NewServeMux()
		routes.Handle("/", n.PeerHandler())
		routes.Handle("/repair/", http.NotFoundHandler())
		n.peers = &http.Server{Handler: routes}
		go func() { _ = n.peers.Serve(listener) }()
	}
}

// holdRepair keeps a member from looking for a remedy, until it is released or stops.
func (n *node) holdRepair() (release func()) {
	n.taking.Lock()
	release = sync.OnceFunc(n.taking.Unlock)
	context.AfterFunc(n.ctx, release)
	return release
}

// damage spoils a value, and has the member meet that.
func (n *node) damage(t *testing.T, key int) {
	spoil(t, n.file("db"), valueOf(key), false)
	require.ErrorIs(t, n.verifyStore(t.Context()), backend.ErrDamaged)
}

// voterAndLearner returns a filledGroup in which b has joined a.
func voterAndLearner(t *testing.T) *group {
	g := filledGroup(t, "a")
	g.initial["b"] = []string{g.address()}
	_, err := g.members["a"].AddMember(t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: g.initial["b"], IsLearner: true})
	require.NoError(t, err)
	config := g.config("b")
	config.Existing, config.ValueCache, config.Election = true, 2, time.Second
	g.start(config)
	g.ready("b")
	return g
}

// caughtUp waits until a member has found the leader, and has applied all that is committed.
func (g *group) caughtUp(n *node) {
	g.t.Helper()
	g.wait(n.config.Name+" has caught up", func() bool {
		_, err := n.Read(g.t.Context())
		return err == nil
	})
}

func TestVoterIsRepairedFromALearner(t *testing.T) {
	repairTest(t)
	g := voterAndLearner(t)
	for _, key := range []int{20, 30} {
		g.members["a"].damage(t, key)
		g.requireRepaired()
	}
	require.ErrorIs(t, backend.Check(g.members["a"].keptFile()), backend.ErrDamaged)
}

func TestVoterWithoutAManifestIsRepairedAtItsStart(t *testing.T) {
	repairTest(t)
	g := voterAndLearner(t)
	a := g.members["a"]
	g.kill("a")
	spoil(t, a.file("db"), valueOf(20), true)
	require.NoError(t, os.Remove(a.file("db.manifest")))
	require.Equal(t, a.ID(), g.start(a.config).ID())
	g.requireRepaired()
}

func TestIdleMemberGetsAManifestAfterASnapshot(t *testing.T) {
	repairTest(t)
	g := voterAndLearner(t)
	g.wait("the manifest", func() bool { return present(g.members["b"].file("db.manifest")) })
}

func TestMembersDamagedAtDifferentKeysRepairEachOther(t *testing.T) {
	repairTest(t)
	g := filledGroup(t, "a", "b", "c")
	var releases []func()
	for name, key := range map[string]int{"a": 10, "b": 20, "c": 30} {
		releases = append(releases, g.members[name].holdRepair())
		spoil(t, g.members[name].file("db"), valueOf(key), true)
	}
	g.wait("the swap", func() bool { _, err := g.members["a"].Do(t.Context(), swapOf()); return err == nil })
	for _, n := range g.members {
		require.Empty(t, lostKeys(t, n.Server))
		require.True(t, n.has("target"))
	}
	for _, n := range g.members {
		g.wait("the alarm", func() bool { return n.hasAlarm(etcdserverpb.AlarmType_CORRUPT) })
	}
	for _, release := range releases {
		release()
	}
	g.requireRepaired()
	require.True(t, g.members["b"].has("target"))
}

func TestValueIsNotLostWhileAMemberIsAway(t *testing.T) {
	repairTest(t)
	g := voterAndLearner(t)
	a, b := g.members["a"], g.members["b"]
	g.kill("b")
	a.damage(t, 20)
	g.wait("the alarm", func() bool { return a.hasAlarm(etcdserverpb.AlarmType_CORRUPT) })
	_, err := readValue(a.View(), keyOf(20))
	require.Equal(t, codes.Aborted, status.Code(apply.Unreadable(err)), err)
	g.start(b.config)
	g.requireRepaired()
}

// Each state is what a power cut leaves after one step of a repair.
func TestPowerCutDuringARepair(t *testing.T) {
	repairTest(t)
	for name, step := range map[string]func(a *node) error{
		"half a copy": func(a *node) error { return os.Truncate(a.file(receivedFile), 10_000) },
		"a copy":      func(*node) error { return nil },
		"linked":      func(a *node) error { return os.Link(a.file("db"), a.keptFile()) },
		"replaced":    func(a *node) error { return a.applyRemedy(replace) },
		"emptied":     func(a *node) error { return a.applyRemedy(discard) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := voterAndLearner(t)
			a := g.members["a"]
			release := a.holdRepair()
			a.damage(t, 20)
			g.write(a, "only in the log")
			release()
			g.wait("it has a remedy", func() bool { return closed(a.Done()) })
			require.ErrorIs(t, a.halt(), backend.ErrDamaged)
			require.NoError(t, step(a))
			require.Equal(t, a.ID(), g.start(a.config).ID())
			g.requireRepaired()
			require.True(t, g.members["a"].has("only in the log"))
		})
	}
}

func TestDamagedFileIsEmptiedOnlyForACopyThatIsIntactAndFits(t *testing.T) {
	repairTest(t)
	g := voterAndLearner(t)
	a, b := g.members["a"], g.members["b"]
	g.kill("a")
	var free atomic.Int64
	a.config.disk = func(string) (uint64, uint64, error) { return uint64(free.Load()), 0, nil }
	a = g.start(a.config)
	g.ready("a")
	g.caughtUp(b)
	a.holdRepair()
	b.holdRepair()
	a.damage(t, 20)
	_, err := a.findRemedy(t.Context())
	require.ErrorIs(t, err, errNoSpaceForCopy)

	snapshot, err := b.Snapshot(t.Context())
	require.NoError(t, err)
	require.NoError(t, snapshot.Close())
	free.Store(2<<20 + snapshot.Size - allocated(a.file("db")) + 32<<10)
	found, err := a.findRemedy(t.Context())
	require.NoError(t, err)
	require.Equal(t, discard, found)

	spoil(t, b.file("db"), valueOf(30), false)
	_, err = a.findRemedy(t.Context())
	require.ErrorContains(t, err, "does not match its checksum")
}

// withoutSpace stops a member, and has its next start find so many bytes free while its database has any.
func (g *group) withoutSpace(n *node, free uint64) {
	g.kill(n.config.Name)
	n.config.disk = func(string) (uint64, uint64, error) {
		if n.hasEmptyStore() {
			return 1 << 30, 0, nil
		}
		return free, 0, nil
	}
	spoil(g.t, n.file("db"), valueOf(20), false)
}

func TestEmptiedDatabaseIsReplacedBeforeTheMemberRuns(t *testing.T) {
	repairTest(t)
	g := voterAndLearner(t)
	a := g.members["a"]
	g.withoutSpace(a, 2<<20+48<<10)
	require.NoError(t, g.resume(g.start(a.config)).Damage())
	require.Zero(t, allocated(a.keptFile()))
	g.requireRepaired()
}

func TestMemberKeepsItsIDWithoutSpaceForACopy(t *testing.T) {
	repairTest(t)
	g := filledGroup(t, "a", "b", "c")
	c := g.members["c"]
	g.withoutSpace(c, 0)
	require.NoError(t, os.Remove(c.file("db.manifest")))
	_, err := Start(c.config)
	require.ErrorIs(t, err, errNoSpaceForCopy)
	require.Contains(t, g.members["a"].Cluster().Voters(), c.ID())
}

func TestMemberWithADamagedLogKeepsItsIDWithoutSpace(t *testing.T) {
	repairTest(t)
	g := filledGroup(t, "a", "b", "c")
	a, c := g.members["a"], g.members["c"]
	g.kill("c")
	g.wait("the store has grown", func() bool { return a.try(t, "large", 1<<20) == nil && g.members["b"].has("large") })
	for _, name := range []string{"a", "b"} {
		require.NoError(t, g.members[name].Sync(t.Context()))
	}
	require.NoError(t, os.Truncate(lastSegment(t, c.config.Dir), 100))
	for _, free := range []uint64{0, spareBytes + 4096} {
		tight := c.config
		tight.disk = func(string) (uint64, uint64, error) { return free, 0, nil }
		_, err := Start(tight)
		require.ErrorIs(t, err, errNoSpaceForCopy)
		require.Contains(t, a.Cluster().Voters(), c.ID())
		require.NoFileExists(t, c.keptFile())
	}
	require.NotEqual(t, c.ID(), g.start(c.config).ID())
	g.ready("c")
}

// The member asks for its free space when it has an offer, so that is where the sender fails.
func TestDamagedFileStaysIfTheOfferNoLongerHolds(t *testing.T) {
	repairTest(t)
	g := voterAndLearner(t)
	a, b := g.members["a"], g.members["b"]
	g.kill("a")
	var isArmed atomic.Bool
	a.config.disk = func(string) (uint64, uint64, error) {
		if isArmed.Swap(false) {
			b.backend.Distrust(syscall.EIO)
		}
		return spareBytes + 48<<10, 0, nil
	}
	a = g.start(a.config)
	g.ready("a")
	g.caughtUp(b)
	a.holdRepair()
	b.holdRepair()
	a.damage(t, 20)
	found, err := a.findRemedy(t.Context())
	require.NoError(t, err)
	require.Equal(t, discard, found)
	isArmed.Store(true)
	_, err = a.findRemedy(t.Context())
	require.ErrorContains(t, err, "no member can send a copy")
}

func TestKeptManifestStaysThatOfTheDamagedFile(t *testing.T) {
	repairTest(t)
	g := filledGroup(t, "a")
	a := g.members["a"]
	require.NoError(t, a.backend.Rebuild(t.Context(), a.me.owner(), a.file(receivedFile), a.reserveSpace))
	g.kill("a")
	require.NoError(t, a.applyRemedy(replace))
	before, err := os.ReadFile(a.keptFile() + ".manifest")
	require.NoError(t, err)
	a = g.start(a.config)
	g.write(a, "later")
	require.NoError(t, a.Sync(t.Context()))
	after, err := os.ReadFile(a.keptFile() + ".manifest")
	require.NoError(t, err)
	require.Len(t, after, len(before))
}

func TestKeptFilesGoWhenTheDiskIsNearlyFull(t *testing.T) {
	repairTest(t)
	g := readyGroup(t, func(c *Config) {
		c.disk = func(string) (uint64, uint64, error) { return 0, 1 << 30, nil }
	}, "a")
	kept := g.members["a"].keptFile()
	require.NoError(t, os.WriteFile(kept, nil, 0o600))
	g.wait("they are deleted", func() bool { return !present(kept) })
}

func TestNeededMemberDoesNotStopIfItsLogIsDamagedToo(t *testing.T) {
	repairTest(t)
	g := voterAndLearner(t)
	a := g.members["a"]
	a.holdRepair()
	require.NoError(t, os.Truncate(lastSegment(t, a.config.Dir), 100))
	a.damage(t, 20)
	_, err := a.findRemedy(t.Context())
	require.ErrorIs(t, err, wal.ErrDamaged)
}

func TestNoIDIsGivenUpWhileTheOthersHaveUnseenDamage(t *testing.T) {
	repairTest(t)
	for name, ask := range map[string]func(*group, *node) error{
		"no intact quorum": func(g *group, c *node) error { return c.checkRejoin(g.t.Context()) },
		"is damaged": func(g *group, c *node) error {
			g.kill("c")
			a := g.members["a"]
			g.wait("it is missed", func() bool { return !a.alive(c.ID()) })
			_, err := a.giveSeat(g.t.Context(), joinRequest{PeerURLs: c.config.PeerURLs})
			return err
		},
	} {
		g := filledGroup(t, "a", "b", "c")
		for _, other := range []*node{g.members["a"], g.members["b"]} {
			other.holdRepair()
			spoil(t, other.file("db"), valueOf(10), false)
		}
		require.ErrorContains(t, ask(g, g.members["c"]), name)
	}
}

func TestReadErrorThatDoesNotRepeat(t *testing.T) {
	repairTest(t)
	g := filledGroup(t, "a")
	for _, restarts := range []bool{false, true} {
		a := g.members["a"]
		release := a.holdRepair()
		a.backend.Distrust(syscall.EIO)
		g.wait("the alarm", func() bool { return a.hasAlarm(etcdserverpb.AlarmType_CORRUPT) })
		if restarts {
			g.kill("a")
			g.start(a.config)
		}
		release()
		g.requireRepaired()
	}
}

func (g *group) requireAlarmStays(n *node) {
	g.ready(n.config.Name)
	require.NoError(g.t, n.Damage())
	require.NoError(g.t, n.watchDamage()(g.t.Context()))
	require.ErrorIs(g.t, n.try(g.t, "key", 1), rpctypes.ErrGRPCCorrupt)
}

func TestRepairEndsNoAlarmOfAnotherCause(t *testing.T) {
	repairTest(t)
	g := filledGroup(t, "a")
	a := g.members["a"]
	require.NoError(t, a.raiseCorrupt(t.Context(), a.ID()))
	g.kill("a")
	a = g.start(a.config)
	release := a.holdRepair()
	a.backend.Distrust(syscall.EIO)
	require.NoError(t, a.watchDamage()(t.Context()))
	release()
	g.requireAlarmStays(g.resume(a))
}

func TestFounderThatHasRejoinedIsFencedOnANewDisk(t *testing.T) {
	repairTest(t)
	g := readyGroup(t, voting(3), "a")
	g.grow("b", "c")
	founder, b := g.members["a"], g.members["b"]
	require.Equal(t, founder.ID(), b.firstID(founder.ID()))
	require.NoError(t, os.Rename(founder.file("log"), filepath.Join(t.TempDir(), "log")))
	rejoined := g.resume(founder)
	g.ready("a")
	g.write(b, "old")
	require.NotEqual(t, founder.ID(), rejoined.ID())
	require.Equal(t, founder.ID(), b.firstID(rejoined.ID()))
	require.Zero(t, b.firstID(g.members["c"].ID()))

	g.kill("a")
	require.NoError(t, os.RemoveAll(founder.config.Dir))
	a := g.start(founder.config)
	g.wait("it refuses writes", func() bool { return errors.Is(a.try(t, "new", 1), rpctypes.ErrGRPCCorrupt) })
}

func TestLearnerFencesItsVoterBeforeThatServesFromANewDisk(t *testing.T) {
	repairTest(t)
	g := voterAndLearner(t)
	config := g.members["a"].config
	config.InitialCluster = map[string][]string{"a": config.PeerURLs}
	g.kill("a")
	require.NoError(t, os.RemoveAll(config.Dir))
	a := g.start(config)
	g.wait("it is called", a.isExpected.Load)
	a.awaitClaim() // on a slow host, the start may have stopped listening too early
	require.ErrorIs(t, a.try(t, "new", 1), rpctypes.ErrGRPCCorrupt)
	require.True(t, g.members["b"].has("key000"))
}

func TestSalvageTakesValuesFromOtherDatabases(t *testing.T) {
	repairTest(t)
	g := filledGroup(t, "a", "b")
	g.kill("a", "b")
	own, other := g.members["a"].file("db"), g.members["b"].file("db")
	for path, key := range map[string]int{own: 10, other: 30} {
		spoil(t, path, valueOf(key), false)
		spoil(t, path, valueOf(20), false)
	}
	salvage := func(others ...string) (Salvaged, error) {
		return SalvageWith(own, filepath.Join(t.TempDir(), "db"), others)
	}
	loss, err := salvage()
	require.NoError(t, err)
	require.Len(t, loss.Keys, 2)
	require.Equal(t, 1, loss.Unasked)

	require.NoError(t, os.RemoveAll(logDirOf(own)))
	loss, err = salvage(own)
	require.NoError(t, err)
	require.Equal(t, 1, loss.Unasked, "its own file is no other member's")
	loss, err = salvage(other)
	require.NoError(t, err)
	require.Empty(t, loss.Keys, "the other's log has key 20")
	require.Zero(t, loss.Unasked)

	require.NoError(t, os.RemoveAll(logDirOf(other)))
	loss, err = salvage(other)
	require.NoError(t, err)
	require.Equal(t, [][]byte{keyOf(20)}, loss.Keys)
	require.Equal(t, 1, loss.Unasked)
	for _, wrong := range []string{filepath.Dir(other), other + ".manifest", other + ".missing"} {
		_, err = salvage(wrong)
		require.ErrorContains(t, err, wrong)
	}
}

func TestACorruptSnapshotIsRefused(t *testing.T) {
	a := readyGroup(t, func(c *Config) { c.Election = time.Minute }, "a").members["a"]
	first, garbage := transfer{term: 9, id: 1}, make([]byte, 20_000)
	require.NoError(t, a.savePart(first, 0, garbage))
	message := &raftpb.Message{Type: raftpb.MsgSnap.Enum(), To: new(a.ID()), Term: &first.term}
	require.ErrorIs(t, a.finishDownload(first, int64(len(garbage)), message), backend.ErrDamaged)
}

func TestBackoff(t *testing.T) {
	b := backoff{next: time.Unix(0, 0)}
	attempt := func(late, took time.Duration) time.Duration {
		require.False(t, b.isDue(b.next.Add(-1)))
		began := b.next.Add(late)
		require.True(t, b.isDue(began))
		b.note(began, began.Add(took), time.Second)
		return b.next.Sub(began) - took
	}
	for _, seconds := range []time.Duration{1, 2, 4, 8, 16, 30, 30} {
		require.Equal(t, seconds*time.Second, attempt(time.Second, 0))
	}
	for _, minutes := range []time.Duration{1, 2, 4, 8, 10, 10} {
		require.Equal(t, minutes*time.Minute, attempt(0, time.Hour))
	}
	require.Equal(t, time.Second, attempt(time.Hour, 0))
}
