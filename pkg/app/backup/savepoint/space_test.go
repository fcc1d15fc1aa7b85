//go:build full

package savepoint

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/writers"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

const photos, photoSize = 16, 2 << 20

func photo(data string, number int) string { return fmt.Sprintf("%s/%02d.jpg", data, number) }

// newFullDisk has a sealed place that fills two thirds of its disk.
func newFullDisk(t *testing.T, setUp func(*world)) (w *world, data string, earlier map[string]sight) {
	t.Parallel()
	w = newWorld(t)
	data = w.place()
	w.mountDisk(filepath.Dir(data), 56<<20, "mkfs.ext4", "-q", "-m", "0")
	for i := range photos {
		w.write(photo(data, i), 0, noise(uint64(i), photoSize))
	}
	setUp(w)
	settle()
	w.backUp(data, time.Minute)
	w.seal()
	require.NoError(t, w.savepoint().FreeReserves())
	return w, data, stateOf(t, data)
}

func (w *world) convertPhotos(data string) {
	for i := range photos {
		require.NoError(w.t, os.Rename(photo(data, i), photo(data, i)+".webp"))
		w.write(photo(data, i)+".webp", 0, noise(uint64(100+i), photoSize+1))
		w.run("cp", photo(data, i)+".webp", data+"/copy") // so that no inode tells what it was
		w.run("mv", data+"/copy", photo(data, i)+".webp")
	}
}

func TestEachFileIsGivenUpOnlyForItsEarlierVersion(t *testing.T) {
	w, data, earlier := newFullDisk(t, func(*world) {})
	for i := range photos {
		w.write(photo(data, i), int64(i%2)*photoSize, []byte("v2"))
	}
	failed, errCut := stateOf(t, data), errors.New("the power is cut")
	for attempt, err := 1, errCut; err != nil; attempt++ {
		require.ErrorIs(t, err, errCut)
		s, left := w.savepoint(), 2*attempt
		s.boot = "second"
		s.failpoint = func() error {
			left--
			if left < 0 {
				return errCut
			}
			return nil
		}
		_, err = s.RollBack(t.Context(), nil)
		var j journal
		require.NoError(t, load(s.path(journalFile), &j))
		if j.Phase > preparing {
			continue
		}
		require.Error(t, s.Discard(), "the data is of neither version")
		now := stateOf(t, data)
		for name := range earlier {
			require.Contains(t, []string{earlier[name].Content, failed[name].Content}, now[name].Content, name)
		}
	}
	require.Equal(t, earlier, stateOf(t, data))
	require.True(t, w.wayBack().HasDeleted)
}

func TestNewFilesAreGivenUpOnlyForABackupThatIsWhole(t *testing.T) {
	w, data, earlier := newFullDisk(t, func(*world) {})
	w.convertPhotos(data)
	for i := range photos { // or an inode's number may be used again
		w.run("ln", photo(data, i)+".webp", photo(data, i)+".link")
	}
	failed, last := stateOf(t, data), photo(w.dir+"/snapshot-p1", photos-1)
	w.write(last, 0, []byte("rot"))
	_, err := w.savepoint().RollBack(t.Context(), nil)
	require.ErrorIs(t, err, errOtherContent)
	require.Equal(t, failed, stateOf(t, data))

	w.write(last, 0, noise(photos-1, photoSize))
	way := w.wayBack()
	require.Equal(t, earlier, stateOf(t, data))
	require.True(t, way.HasDeleted)
	require.Greater(t, len(stateOf(t, way.Leftovers[0])), 2, "what was not in the way is kept")
}

func TestAFileThatDoesNotFitTwiceComesBackFromRestic(t *testing.T) {
	w, data, earlier := newFullDisk(t, func(w *world) {
		w.useRestic()
		w.run("sh", "-c", `cd "$0" && rm 0*.jpg`, w.places[0].Path)
		w.write(w.places[0].Path+"/dir/\xff", 0, noise(7, 10*photoSize))
	})
	w.write(data+"/dir/\xff", 0, []byte("migrated"))
	require.True(t, w.wayBack().HasDeleted)
	require.Equal(t, earlier, stateOf(t, data))
}

func TestNoFileOfAnUnknownWriterIsGivenUp(t *testing.T) {
	w, data, earlier := newFullDisk(t, func(w *world) { w.places[0].Source = w.places[0].Path })
	w.convertPhotos(data)
	failed := stateOf(t, data)
	_, err := w.savepoint().RollBack(t.Context(), nil)
	require.ErrorIs(t, err, diskspace.ErrNoSpace)
	require.Equal(t, failed, stateOf(t, data))

	w.log = writers.Log{data: {Entry: writers.Application}}
	w.rollBack()
	require.Equal(t, earlier, stateOf(t, data))
}

func TestNoFileIsGivenUpThatOthersWriteToDuringTheDownload(t *testing.T) {
	for name, migrate := range map[string]func(w *world, data string){
		"replaced": func(w *world, data string) {
			for i := range photos {
				w.write(photo(data, i), 0, []byte("v2"))
			}
		},
		"deleted": func(w *world, data string) {
			w.convertPhotos(data)
			for i := range photos {
				w.run("ln", photo(data, i)+".webp", photo(data, i)+".link")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, data, _ := newFullDisk(t, func(w *world) { w.places[0].Source = w.places[0].Path })
			migrate(w, data)
			w.log = writers.Log{data: {Entry: writers.Application}}
			edited := photo(data, 0) + map[string]string{"deleted": ".webp"}[name]
			edit := sync.OnceFunc(func() {
				w.write(edited, 0, []byte("an edit by SFTP"))
				w.log = writers.Log{data: {Entry: writers.Application}, edited: {Content: writers.Others}}
			})
			download, dump := w.download, w.dump
			w.download = func(from source, names []string, to string) error {
				edit()
				return download(from, names, to)
			}
			w.dump = func(from source, name string) *exec.Cmd {
				edit()
				return dump(from, name)
			}
			w.wayBack()
			w.run("grep", "-rqF", "an edit by SFTP", filepath.Dir(data))
		})
	}
}

func TestRandomUpgradesOnFullDisks(t *testing.T) {
	for _, mkfs := range []string{"mkfs.ext4", "mkfs.xfs", "mkfs.btrfs"} {
		t.Run(mkfs, func(t *testing.T) {
			t.Parallel()
			w, random := newWorld(t), rand.New(rand.NewPCG(3, 0))
			w.mountDisk(w.dir+"/disk", 300<<20, mkfs, "-q")
			for _, name := range []string{"/disk/a", "/disk/b"} {
				w.places = append(w.places, spec.MountedPlace{Path: w.dir + name})
				w.write(w.dir+name+"/small", 0, nil)
				churn(random, w.dir+name, 60)
				w.write(w.dir+name+"/large", 0, noise(random.Uint64(), 55<<20))
			}
			settle()
			w.backUp(w.places[0].Path, 0)
			w.backUp(w.places[1].Path, time.Minute)
			w.seal()
			earlier := w.states()
			for _, p := range w.places {
				w.write(p.Path+"/large", 0, []byte("migrated"))
				churn(random, p.Path, 30)
			}
			fillDisk(t, w.places[1].Path+"/log")
			require.True(t, w.wayBack().HasDeleted)
			require.Equal(t, earlier, w.states())
		})
	}
}
