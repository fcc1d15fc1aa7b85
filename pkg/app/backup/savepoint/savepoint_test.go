package savepoint

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

func TestDataComesBackExactly(t *testing.T) {
	t.Parallel()
	failUpgrades(newWorld(t), 1, 3)
}

// newShop has a database of 100 blocks and two pictures, in a backup.
func newShop(t *testing.T, patience time.Duration) (w *world, data string) {
	t.Parallel()
	w = newWorld(t)
	data = w.place()
	w.write(data+"/db", 0, noise(1, 100*blockSize))
	w.write(data+"/pictures/a", 0, noise(2, 3*blockSize))
	w.write(data+"/pictures/b", 0, noise(3, 3*blockSize))
	settle()
	w.backUp(data, patience)
	return w, data
}

func TestOnlyChangesAreKeptAndDownloaded(t *testing.T) {
	w, data := newShop(t, time.Minute)
	w.write(data+"/db", 7*blockSize, []byte("acknowledged"))
	require.NoError(t, w.savepoint().Prepare(t.Context(), w.places))
	w.write(data+"/db", 9*blockSize, []byte("at the stop"))
	require.NoError(t, w.savepoint().Seal(t.Context()))
	require.EqualValues(t, 2*blockSize, w.keptBytes())

	earlier := stateOf(t, data)
	w.write(data+"/db", 0, []byte("migrated"))
	w.write(data+"/db", 9*blockSize, []byte("migrated"))
	require.NoError(t, os.Chmod(data+"/pictures/a", 0o600))
	leftovers := w.rollBack()
	require.Equal(t, earlier, stateOf(t, data))
	require.Equal(t, []string{"db"}, w.downloaded)
	require.Len(t, leftovers, 1)
	require.Regexp(t, `/data\.\d+\.rejected$`, leftovers[0])
	require.Len(t, stateOf(t, leftovers[0]), 2, "it has only the database")

	require.NoError(t, w.savepoint().Discard())
	require.NoDirExists(t, w.savepoint().path(""))
	require.NoDirExists(t, sourcesDir(w.local))
	require.FileExists(t, leftovers[0]+"/db")
}

func TestMovedFilesNeedNoDestination(t *testing.T) {
	w, data := newShop(t, 0)
	w.seal()
	earlier := stateOf(t, data)
	require.NoError(t, os.Rename(data+"/pictures", data+"/library"))
	w.isDown = frozen.Suits(data) // elsewhere an inode's number says nothing
	w.rollBack()
	require.Equal(t, earlier, stateOf(t, data))
}

func TestFilesWithNewOwnersAreNoLeftover(t *testing.T) {
	w, data := newShop(t, 0)
	w.seal()
	earlier := stateOf(t, data)
	w.run("chmod", "-R", "go-r", data)
	require.Empty(t, w.rollBack())
	require.Equal(t, earlier, stateOf(t, data))
}

func TestWriteWhoseChangeTimeThePowerCutHasLost(t *testing.T) {
	w, data := newShop(t, time.Minute)
	w.seal()
	earlier := stateOf(t, data)
	var before, after unix.Stat_t
	require.NoError(t, unix.Stat(data+"/db", &before))
	w.write(data+"/db", 0, []byte("migrated"))
	require.NoError(t, unix.UtimesNano(data+"/db", []unix.Timespec{before.Atim, before.Mtim}))
	require.NoError(t, unix.Stat(data+"/db", &after))
	var m manifest
	s := w.savepoint()
	require.NoError(t, load(s.path(manifestFile), &m))
	byName(m.Places[0].Files)["db"].Changed = after.Ctim.Nano()
	require.NoError(t, store(s.path(manifestFile), &m))

	s.boot = "second"
	_, err := s.RollBack(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, earlier, stateOf(t, data))
}

func TestWrongSnapshotReplacesNothing(t *testing.T) {
	for name, patience := range map[string]time.Duration{"with sums": time.Minute, "without": 0} {
		t.Run(name, func(t *testing.T) {
			w, data := newShop(t, patience)
			w.seal()
			w.write(data+"/db", 0, []byte("migrated"))
			failed := stateOf(t, data)
			require.NoError(t, os.Truncate(w.dir+"/snapshot-p1/db", 5))
			_, err := w.savepoint().RollBack(t.Context(), nil)
			require.ErrorContains(t, err, "the snapshot has another")
			require.Equal(t, failed, stateOf(t, data))
		})
	}
}

func TestBaselineOfAnOldOrAnotherSnapshotIsNotUsed(t *testing.T) {
	w, data := newShop(t, time.Minute)
	from := loadSource(w.local, data)
	require.Len(t, loadBaseline(w.local, data, from).Files, 3)
	require.Empty(t, loadBaseline(w.local, data, source{Point: "p2"}).Files)

	from.Time = time.Now().Add(-maxAge - time.Minute)
	require.NoError(t, os.WriteFile(filepath.Join(sourcesDir(w.local), fileNameOf(data)), spec.Encode(from), 0o600))
	w.seal()
	require.EqualValues(t, 106*blockSize, w.keptBytes())
}

func TestOnlyASealedSavepointIsRolledBackTo(t *testing.T) {
	w := newWorld(t)
	data := w.place()
	w.write(data+"/rows", 0, []byte("1"))
	require.Empty(t, w.rollBack())
	require.Error(t, w.savepoint().Seal(t.Context()))
	require.NoError(t, w.savepoint().Prepare(t.Context(), w.places))
	w.write(data+"/rows", 0, []byte("2"))
	running := stateOf(t, data)
	require.Empty(t, w.rollBack())
	require.Equal(t, running, stateOf(t, data))

	require.NoError(t, w.savepoint().Seal(t.Context()))
	require.NoError(t, w.savepoint().Discard())
	w.write(data+"/rows", 0, []byte("3"))
	running = stateOf(t, data)
	require.Empty(t, w.rollBack())
	require.Equal(t, running, stateOf(t, data))
}

func TestHalfDoneRollbackIsNotGivenUp(t *testing.T) {
	w := newWorld(t)
	data := w.place()
	w.write(data+"/rows", 0, []byte("old"))
	w.seal()
	earlier := stateOf(t, data)
	w.write(data+"/rows", 0, []byte("new"))
	s := w.savepoint()
	s.failpoint = func() error {
		if !observe.Exists(data + "/rows") {
			return errDown
		}
		return nil
	}
	_, err := s.RollBack(t.Context(), nil)
	require.ErrorIs(t, err, errDown)
	require.ErrorContains(t, w.savepoint().Discard(), "has not finished")
	require.ErrorContains(t, w.savepoint().Prepare(t.Context(), w.places), "has not finished")
	w.rollBack()
	require.Equal(t, earlier, stateOf(t, data))
}

func TestNewAndNestedPlaces(t *testing.T) {
	w := newWorld(t)
	data, fresh, unused := w.place(), w.place(), w.place()
	w.write(data+"/inner/run", 0, []byte("old"))
	w.places = append(w.places, spec.MountedPlace{Path: data + "/inner"}, spec.MountedPlace{Path: data}, spec.MountedPlace{Path: "volume:shop_new"})
	w.seal()
	earlier := stateOf(t, data)
	w.write(fresh+"/half", 0, []byte("initialised"))
	require.NoError(t, os.RemoveAll(data+"/inner"))
	t.Chdir(data) // the path of a socket is short
	socket, err := net.Listen("unix", "inner")
	require.NoError(t, err)
	socket.(*net.UnixListener).SetUnlinkOnClose(false)
	require.NoError(t, socket.Close())

	leftovers := w.rollBack()
	require.Equal(t, earlier, stateOf(t, data))
	require.Len(t, stateOf(t, fresh), 1, "the directory stays, empty")
	require.NoDirExists(t, unused)
	require.Len(t, leftovers, 1)
	require.FileExists(t, leftovers[0]+"/half")
}

func TestCancelledPrepareLeavesNothing(t *testing.T) {
	w := newWorld(t)
	w.write(w.place()+"/rows", 0, []byte("old"))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.True(t, errors.Is(w.savepoint().Prepare(ctx, w.places), context.Canceled))
	require.NoDirExists(t, w.savepoint().path(""))
}

func TestResticGetsFewNames(t *testing.T) {
	many := func(format string) (names string) {
		for i := range maxNames + 1 {
			names += fmt.Sprintf(" "+format, i)
		}
		return names
	}
	for names, want := range map[string][]string{
		".":                      {"."},
		"db a/b/c":               {"a/b/c", "db"},
		"db" + many("a/b/%d"):    {"a/b", "db"},
		"db" + many("a/%d/file"): {"a", "db"},
		many("%d"):               {"."},
	} {
		require.Equal(t, want, cover(listed(names)))
	}
}

func TestHolesAreNotRead(t *testing.T) {
	w := newWorld(t)
	data := w.place()
	w.write(data+"/image", 8<<30, []byte("old"))
	w.write(data+"/image", 4<<30, noise(1, 4096))
	readBytes := func() (bytes int64) {
		counters, err := os.ReadFile("/proc/thread-self/io")
		require.NoError(t, err)
		_, err = fmt.Sscanf(string(counters), "rchar: %d", &bytes)
		require.NoError(t, err)
		return bytes
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before := readBytes()
	w.seal()
	w.write(data+"/image", 8<<30, []byte("new"))
	w.write(data+"/image", 1<<30, []byte("new"))
	w.rollBack()
	require.Less(t, readBytes()-before, int64(32<<20))

	image, err := os.Open(data + "/image")
	require.NoError(t, err)
	defer func() { _ = image.Close() }()
	for offset, want := range map[int64][]byte{1 << 30: {0, 0, 0}, 4 << 30: noise(1, 4096), 8 << 30: []byte("old")} {
		got := make([]byte, len(want))
		_, err := image.ReadAt(got, offset)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestWhatARestoreReplacesIsLeftAlone(t *testing.T) {
	w, data := newShop(t, time.Minute)
	other := w.place()
	w.write(other+"/rows", 0, []byte("old"))
	w.seal()
	earlier := w.states()
	w.write(data+"/db", 0, []byte("migrated"))
	w.write(other+"/rows", 0, []byte("new"))
	w.write(other+"/new/staged/rows", 0, []byte("restored"))
	failed := stateOf(t, data)
	w.isDown = true
	_, err := w.savepoint().RollBack(t.Context(), nil)
	require.ErrorIs(t, err, errDown)

	_, err = w.savepoint().RollBack(t.Context(), []string{data, other + "/new/staged"})
	require.NoError(t, err)
	require.Equal(t, failed, stateOf(t, data))
	require.Equal(t, earlier[1]["rows"], stateOf(t, other)["rows"])
	require.FileExists(t, other+"/new/staged/rows")

	w.isDown = false // and the power has gone before the restore has replaced anything
	w.rollBack()
	require.Equal(t, earlier, w.states())
}

func TestPatterns(t *testing.T) {
	for name, want := range map[string]string{"/backup/größe 1": "/backup/größe 1", "/backup/**/a[1]": "/backup/*/a*1]", "/backup/\xff\n.jpg": "/backup/*.jpg"} {
		require.Equal(t, want, patternFor(name))
	}
}
