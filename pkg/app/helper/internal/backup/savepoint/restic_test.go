//go:build full

package savepoint

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/diskspace"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/disk/quota"
)

// useRestic has the real program keep the snapshots.
func (w *world) useRestic() {
	restic := func(args ...string) error {
		command := exec.Command("restic", args...)
		command.Env = append(os.Environ(), "RESTIC_REPOSITORY="+w.dir+"/repository", "RESTIC_PASSWORD=secret", "RESTIC_CACHE_DIR="+w.dir+"/cache")
		if output, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
		return nil
	}
	require.NoError(w.t, restic("init"))
	w.save = func(place, point string) string {
		require.NoError(w.t, restic("backup", "--host", w.local.Group, "--tag", "db,"+transfer.PointTag+point, place))
		return place
	}
	w.download = func(from source, names []string, to string) error {
		target := filepath.Join(filepath.Dir(to), "target") // the renames stand for the container's mount
		require.NoError(w.t, os.MkdirAll(target+filepath.Dir(from.Path), 0o700))
		if err := os.Rename(to, target+from.Path); !errors.Is(err, os.ErrNotExist) {
			require.NoError(w.t, err)
		}
		return errors.Join(restic(restoreArgs(w.local.Group, from, names, target)...), os.Rename(target+from.Path, to))
	}
}

func TestDataComesBackFromRestic(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.useRestic()
	failUpgrades(w, 2, 3)
	require.NotEmpty(t, w.downloaded)
}

func TestDataComesBackForManySeeds(t *testing.T) {
	t.Parallel()
	seed := uint64(time.Now().UnixNano())
	t.Log("seed", seed)
	failUpgrades(newWorld(t), seed, 25)
}

// mountDisk takes the command that makes the file system.
func (w *world) mountDisk(at string, size int64, mkfs ...string) {
	if os.Geteuid() != 0 {
		w.t.Skip("a mount needs root")
	}
	image := filepath.Join(w.t.TempDir(), "disk")
	require.NoError(w.t, os.MkdirAll(at, 0o755))
	w.write(image, size-1, []byte{0})
	w.run(append(mkfs, image)...)
	w.run("mount", "-o", "loop", image, at)
	w.t.Cleanup(func() { require.NoError(w.t, unix.Unmount(at, unix.MNT_DETACH)) })
}

func TestSmallDiskThatIsThePlace(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	data := w.place()
	w.mountDisk(data, 200<<20, "mkfs.ext4", "-q", "-m", "0")
	w.write(data+"/film", 0, noise(1, 80<<20))
	w.write(data+"/rows", 0, []byte("old"))
	settle()
	w.backUp(data, time.Minute)
	w.seal()
	require.Zero(t, w.keptBytes(), "it needs no second copy")
	earlier := stateOf(t, data)

	w.write(data+"/rows", 0, []byte("new"))
	w.write(data+"/film", 0, []byte("new"))
	fillDisk(t, data+"/log")
	failed := stateOf(t, data)
	_, err := w.savepoint().rollBack(t.Context())
	require.ErrorIs(t, err, diskspace.ErrNoSpace)
	require.Equal(t, failed, stateOf(t, data))

	require.NoError(t, os.Remove(data+"/log"))
	leftovers := w.rollBack()
	require.Equal(t, earlier, stateOf(t, data))
	require.Equal(t, data+"/lost+found", filepath.Dir(leftovers[0]))
	require.NoError(t, os.RemoveAll(leftovers[0]))

	w.write(data+"/film", 0, []byte("SQLite format 3\x00"))
	settle()
	w.backUp(data, time.Minute)
	require.ErrorIs(t, w.savepoint().Prepare(t.Context(), w.places), diskspace.ErrNoSpace, "a migration would change that database")
}

func fillDisk(t *testing.T, name string) {
	file, err := os.Create(name)
	require.NoError(t, err)
	for block := make([]byte, blockSize); err == nil; {
		_, err = file.Write(block)
	}
	require.ErrorIs(t, err, unix.ENOSPC)
	require.NoError(t, file.Close())
}

func TestMigrationThatFillsTheDisk(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.mountDisk(w.local.Path(), 300<<20, "mkfs.ext4", "-q")
	data := w.local.Path("data")
	w.places = []spec.Place{{Path: data}}
	w.write(data+"/db", 0, noise(1, 80<<20))
	w.write(data+"/db", 0, []byte("SQLite format 3\x00"))
	settle()
	w.backUp(data, 0)
	w.seal()
	earlier := stateOf(t, data)
	w.write(data+"/db", 100, []byte("migrated"))
	fillDisk(t, data+"/db-wal")
	w.rollBack()
	require.Equal(t, earlier, stateOf(t, data))
	w.write(data+"/db-wal", 0, make([]byte, 8<<20)) // the old version can start
}

// TestVolumeWithASize takes XFS, which keeps projects apart also on a kernel without quotas.
func TestVolumeWithASize(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	data := w.place()
	w.mountDisk(filepath.Dir(data), 300<<20, "mkfs.xfs", "-q")
	require.NoError(t, os.Mkdir(data, 0o755))
	require.NoError(t, quota.Transfer(data, 7))
	w.write(data+"/dir/rows", 0, []byte("old"))
	w.write(data+"/moved/rows", 0, []byte("the same"))
	w.seal()
	earlier := stateOf(t, data)
	w.write(data+"/dir/rows", 0, []byte("new"))
	require.NoError(t, os.Rename(data+"/moved", data+"/new"))
	leftovers := w.rollBack()
	require.Equal(t, earlier, stateOf(t, data))
	require.EqualValues(t, 7, quota.ProjectOf(data+"/moved"))
	require.Zero(t, quota.ProjectOf(leftovers[0]+"/new"), "the leftover takes nothing from the volume")
}

func TestInnerMountIsRefusedBeforehand(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.mountDisk(w.place()+"/inner", 8<<20, "mkfs.ext4", "-q")
	require.ErrorContains(t, w.savepoint().Prepare(t.Context(), w.places), "inner is a mount point")
}
