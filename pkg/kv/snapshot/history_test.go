package snapshot

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

func (s *shipped) refusal(to Point) string {
	s.t.Helper()
	_, err := s.open().Restore(s.t.Context(), to, Options{Member: server.Config{Dir: filepath.Join(s.t.TempDir(), "data")}})
	if err == nil {
		s.t.Fatalf("%+v is restored", to)
	}
	return err.Error()
}

func (s *shipped) expect(to Point, want string) {
	s.t.Helper()
	if got := s.restored(to); got != want {
		s.t.Errorf("%+v is restored as\n%s\nwant\n%s", to, got, want)
	}
}

// restart stops the member cleanly, runs meanwhile, and starts it again.
func (s *shipped) restart(meanwhile func()) {
	s.stop()
	require.NoError(s.t, s.member.Stop())
	meanwhile()
	s.member = quietMember(s.t, server.Config{Dir: s.data, KeepTail: true})
	s.takeOver()
	s.caughtUp()
}

func TestClockThatIsSetBetweenTwoLogs(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	s.stop()
	first := s.member.Tail().Newest()
	for _, key := range []string{"a", "b", "c", "d", "e", "f"} { // the revisions 2 to 7
		s.put(key, 1)
	}
	start := time.Now()
	minutes := []time.Duration{0, 1, 2, 9999, 4, 5, 6}
	entries, _ := s.member.Tail().From(first, 1<<20)
	s.tail = tail.New(1 << 20)
	for _, e := range entries {
		e.Time = start.Add(minutes[e.Revision-1] * time.Minute)
		s.tail.Append(e)
	}
	s.takeOver()
	s.caughtUp()
	if got := s.restored(Point{Time: start.Add(90 * time.Second)}); !strings.HasPrefix(got, "revision 2 ") {
		t.Errorf("before the clock was set: %s", got)
	}
	refusal := s.refusal(Point{Time: start.Add(330 * time.Second)})
	if !strings.Contains(refusal, "revision 3 of") || !strings.Contains(refusal, "revision 6 of") {
		t.Errorf("after it was corrected: %s", refusal)
	}
	s.expect(Point{}, stateOf(s.member))
}

func TestRetentionKeepsWhatIsYounger(t *testing.T) {
	s := startShipping(t, time.Hour, time.Hour)
	s.put("kept", 1)
	want := stateOf(s.member)
	for range 4 { // each is taken after the pruning that follows the one before
		s.put("other", 1)
		_, err := s.member.Backup(t.Context())
		require.NoError(t, err)
	}
	if snapshots := s.files("*/snapshot-*"); len(snapshots) != 5 {
		t.Errorf("these snapshots are left: %v", snapshots)
	}
	s.expect(Point{Revision: 2}, want)
}

func TestIdleTimeBeforeARestart(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	s.put("before", 1)
	want := stateOf(s.member)
	var idle time.Time
	s.restart(func() { idle = time.Now() })
	s.put("after", 1)
	s.caughtUp()
	s.expect(Point{Time: idle}, want)
}

func TestNewRecipientGetsASnapshot(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	s.put("before", 1)
	s.stop()
	oldChain := filepath.Base(s.files("2*")[0])
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(s.key, []byte(identity.String()), 0o600))
	s.config.Recipients = []age.Recipient{identity.Recipient()}
	s.takeOver()
	s.put("after", 1)
	s.caughtUp()
	s.put("later", 1)
	s.stop()
	s.expect(Point{}, stateOf(s.member))

	logs := s.files("*/log-*")
	require.NoError(t, os.Truncate(logs[len(logs)-1], 250))
	count, problems, err := s.open().Verify(t.Context())
	if count < 2 || len(problems) != 1 || err == nil || !strings.Contains(err.Error(), oldChain) {
		t.Errorf("verify reads %d objects, and finds %v: %v", count, problems, err)
	}
}

func TestDataDirectoryPutBackFromACopy(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	copied := filepath.Join(t.TempDir(), "copy")
	s.restart(func() { require.NoError(t, exec.Command("cp", "-a", "--sparse=always", s.data, copied).Run()) })
	for range 20 {
		s.put("abandoned", 1)
	}
	s.restart(func() { s.data = copied })
	s.put("current", 1)
	s.restart(func() {})
	if refusal := s.refusal(Point{}); !strings.Contains(refusal, "--store-id") {
		t.Error(refusal)
	}
	stores, err := s.open().Stores(t.Context(), Point{})
	if err != nil || len(stores) != 2 {
		t.Fatalf("the stores are %+v: %v", stores, err)
	}
	var branch uint64
	_, err = fmt.Sscanf(stores[1].Store, "%x", &branch)
	require.NoError(t, err)
	s.expect(Point{Store: branch}, stateOf(s.member))
}

func TestReplayComparesWithEachSnapshot(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	s.put("key", 1)
	s.do(&etcdserverpb.InternalRaftRequest{LeaseGrant: &etcdserverpb.LeaseGrantRequest{ID: 1, TTL: 999}})
	if revision, err := s.member.Backup(t.Context()); err != nil || revision != 2 {
		t.Fatalf("backed up revision %d: %v", revision, err)
	}
	s.put("key", 2)
	s.stop()
	want, _, _, err := s.member.HashKV(t.Context(), 0)
	require.NoError(t, err)
	results, err := s.open().Replay(t.Context(), t.TempDir())
	if err != nil || len(results) != 1 || results[0].Err != nil || results[0].Snapshots != 2 || results[0].Hash != want {
		t.Fatalf("replayed %+v, want the hash %d: %v", results, want, err)
	}

	// A log that is intact, but has another value than the store.
	first := s.member.Tail().Newest()
	s.put("key", 3)
	entries, _ := s.member.Tail().From(first, 1<<20)
	s.tail = tail.New(1 << 20)
	for _, e := range entries {
		e.Data = []byte(strings.Replace(string(e.Data), "key\x12\x03\x00", "key\x12\x03\x01", 1))
		s.tail.Append(e)
	}
	s.takeOver()
	_, err = s.tail.Demand(t.Context())
	require.NoError(t, err)
	scratch := t.TempDir()
	results, err = s.open().Replay(t.Context(), scratch)
	if err != nil || len(results) != 1 || !strings.Contains(fmt.Sprint(results[0].Err), "does not lead to") {
		t.Errorf("replayed %+v: %v", results, err)
	}
	if left, _ := os.ReadDir(scratch); len(left) > 0 {
		t.Errorf("%v is left behind", left)
	}
}

func TestBackupOnDemandReportsAFailure(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	s.away.Store(true)
	if _, err := s.member.Backup(t.Context()); err == nil || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("got %v", err)
	}
	s.away.Store(false)
	s.caughtUp()
}

func TestRestoreFillsTheDirectory(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	s.put("key", 1)
	s.stop()
	disk, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink(disk, link))
	require.NoError(t, os.Mkdir(filepath.Join(disk, "lost+found"), 0o700))
	require.NoError(t, os.MkdirAll(filepath.Join(disk, stagingName, "log"), 0o700)) // a restore was killed
	owner := os.Geteuid()
	if owner == 0 {
		owner = 4711
		require.NoError(t, os.Chown(disk, owner, owner))
	}
	before, err := os.Stat(disk)
	require.NoError(t, err)
	config := server.Config{Dir: link + "/"}
	_, err = s.open().Restore(t.Context(), Point{}, Options{Member: config})
	require.NoError(t, err)
	if after, err := os.Stat(link); err != nil || !os.SameFile(before, after) {
		t.Errorf("the directory was replaced: %v", err)
	}
	if info, err := os.Stat(filepath.Join(disk, "log/member.json")); err != nil || int(info.Sys().(*syscall.Stat_t).Uid) != owner {
		t.Errorf("the directory's owner does not own its files: %v", err)
	}
	if got, want := stateOf(quietMember(t, config)), stateOf(s.member); got != want {
		t.Errorf("restored as\n%s\nwant\n%s", got, want)
	}
}
