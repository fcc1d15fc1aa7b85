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
	"github.com/corebox-os/corebox/pkg/app/transfer"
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

// mountDisk mounts a new ext4 file system.
func (w *world) mountDisk(at, size string) {
	if os.Geteuid() != 0 {
		w.t.Skip("a mount needs root")
	}
	image := filepath.Join(w.t.TempDir(), "disk")
	require.NoError(w.t, os.MkdirAll(at, 0o755))
	w.run("mkfs.ext4", "-q", "-m", "0", image, size)
	w.run("mount", "-o", "loop", image, at)
	w.t.Cleanup(func() { require.NoError(w.t, unix.Unmount(at, unix.MNT_DETACH)) })
}

func TestSmallDiskThatIsThePlace(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	data := w.place()
	w.mountDisk(data, "200M")
	w.write(data+"/film", 0, noise(1, 80<<20))
	w.write(data+"/rows", 0, []byte("old"))
	settle()
	w.backUp(data, time.Minute)
	w.seal()
	require.Zero(t, w.keptBytes(), "the disk has no space for a second copy, and needs none")
	earlier := stateOf(t, data)

	w.write(data+"/rows", 0, []byte("new"))
	w.write(data+"/film", 0, []byte("new"))
	failed := stateOf(t, data)
	_, err := w.savepoint().RollBack(t.Context())
	require.ErrorIs(t, err, diskspace.ErrNoSpace)
	require.Equal(t, failed, stateOf(t, data))

	require.NoError(t, os.Truncate(data+"/film", 0))
	leftovers := w.rollBack()
	require.Equal(t, earlier, stateOf(t, data))
	require.Equal(t, data+"/lost+found", filepath.Dir(leftovers[0]))

	w.write(data+"/film", 0, []byte(sqliteMagic))
	settle()
	w.backUp(data, time.Minute)
	require.ErrorIs(t, w.savepoint().Prepare(t.Context(), w.places), diskspace.ErrNoSpace, "a migration would change that database")
}

func TestInnerMountIsRefusedBeforehand(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.mountDisk(w.place()+"/inner", "8M")
	require.ErrorContains(t, w.savepoint().Prepare(t.Context(), w.places), "inner is a mount point")
}
