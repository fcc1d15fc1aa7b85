package savepoint

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/writers"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

var errDown = errors.New("the destination is down")

// A world is a node with some places, and a destination whose snapshots are copies.
type world struct {
	t          testing.TB
	dir        string
	local      projectdir.Local
	places     []spec.MountedPlace
	isDown     bool
	downloaded []string
	// save returns the snapshot's path for a place. download and dump are those of snapshots.
	save     func(place, point string) string
	download func(from source, names []string, to string) error
	dump     func(from source, name string) *exec.Cmd
	points   int
	log      writers.Log // nil after a power cut
}

func newWorld(t testing.TB) *world {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	w := &world{t: t, dir: dir, local: projectdir.Local{Root: filepath.Join(dir, "root"), Group: "shop"}}
	require.NoError(t, os.MkdirAll(w.local.Path(), 0o700))
	w.save = func(place, point string) string {
		to := filepath.Join(dir, "snapshot-"+point)
		w.run("cp", "-a", place, to)
		return to
	}
	w.download = func(from source, names []string, to string) error {
		w.run("rm", "-rf", to)
		if names[0] == top {
			w.run("cp", "-a", from.Path, to)
			return nil
		}
		w.run("mkdir", to)
		w.run(slices.Concat([]string{"env", "-C", from.Path, "cp", "-a", "--parents", "-t", to}, names)...)
		return nil
	}
	w.dump = func(from source, name string) *exec.Cmd {
		if name = filepath.Join(from.Path, name); locate.IsOtherThanDir(name) {
			return exec.Command("cat", name)
		}
		return exec.Command("tar", "--hard-dereference", "-cC", "/", name[1:])
	}
	return w
}

func (w *world) run(words ...string) {
	output, err := exec.Command(words[0], words[1:]...).CombinedOutput()
	require.NoError(w.t, err, "%s: %s", words, output)
}

// place returns a path that does not exist yet.
func (w *world) place() string {
	parent := filepath.Join(w.dir, fmt.Sprint("volume", len(w.places)))
	require.NoError(w.t, os.Mkdir(parent, 0o755))
	w.places = append(w.places, spec.MountedPlace{Path: filepath.Join(parent, "data")})
	return filepath.Join(parent, "data")
}

// savepoint is what a new process gets.
func (w *world) savepoint() *Savepoint {
	return &Savepoint{
		local: w.local, boot: "first", snapshots: destination{w}, observer: witness{w}, notef: func(string, ...any) {}, failpoint: func() error { return nil },
		untilRestore: func(ctx context.Context, work func(context.Context) error) error { return work(ctx) },
	}
}

type destination struct{ *world }

func (d destination) download(_ context.Context, from source, names []string, to string) error {
	if d.isDown {
		return errDown
	}
	d.downloaded = append(d.downloaded, names...)
	return d.world.download(from, names, to)
}

func (d destination) dump(_ context.Context, from source, name string, read func(io.Reader) error) error {
	if d.isDown {
		return errDown
	}
	content, err := d.world.dump(from, name).Output()
	if err != nil {
		return err
	}
	return read(bytes.NewReader(content))
}

// A witness has the log that a test gives it.
type witness struct{ *world }

func (witness) Start(context.Context, []string) error { return nil }
func (witness) Reset() error                          { return nil }
func (witness) Stop() error                           { return nil }

func (w witness) Log() (writers.Log, error) {
	if w.log == nil {
		return nil, errors.New("the power was cut")
	}
	return w.log, nil
}

// settle waits until the files that exist can be told from later ones by their change time.
func settle() { time.Sleep(2050 * time.Millisecond) }

// backUp goes the way of package save: with a view if the place suits one, and otherwise with a whole copy.
func (w *world) backUp(place string, patience time.Duration) {
	w.points++
	saved := Saved{Place: place, Point: fmt.Sprint("p", w.points)}
	if frozen.Suits(place) {
		saved.View = frozen.New(place)
		defer saved.View.Close()
		require.NoError(w.t, saved.View.Scan(w.t.Context(), false))
	} else {
		saved.Copy = filepath.Join(w.dir, "copy-"+saved.Point)
		w.run("cp", "-a", place, saved.Copy)
	}
	from := source{Service: "db", Point: saved.Point, Path: w.save(place, saved.Point), Time: time.Now()}
	require.NoError(w.t, leaveBaseline(w.t.Context(), w.local, saved, from, patience))
}

func (w *world) seal() {
	require.NoError(w.t, w.savepoint().Prepare(w.t.Context(), w.places))
	require.NoError(w.t, w.savepoint().Seal(w.t.Context()))
}

func (w *world) wayBack() state.WayBack {
	way, err := w.savepoint().RollBack(w.t.Context(), nil)
	require.NoError(w.t, err)
	return way
}

func (w *world) rollBack() (leftovers []string) { return w.wayBack().Leftovers }

func (w *world) keptBytes() int64 {
	info, err := os.Stat(w.savepoint().path(blocksFile))
	require.NoError(w.t, err)
	return info.Size()
}

func (w *world) write(name string, offset int64, content []byte) {
	require.NoError(w.t, os.MkdirAll(filepath.Dir(name), 0o755))
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o644)
	require.NoError(w.t, err)
	_, err = file.WriteAt(content, offset)
	require.NoError(w.t, errors.Join(err, file.Close()))
}

func noise(seed uint64, size int) []byte {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16), byte(seed >> 24)}).Read(content)
	return content
}

// A sight is what an application could tell of one name. It shares no code with the product.
type sight struct{ Content, Attributes string }

func stateOf(t testing.TB, place string) map[string]sight {
	all, first := map[string]sight{}, map[uint64]string{}
	require.NoError(t, filepath.WalkDir(place, func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		require.NoError(t, err)
		if entry.Name() == "lost+found" {
			return fs.SkipDir
		}
		name, _ := filepath.Rel(place, path)
		var info unix.Stat_t
		require.NoError(t, unix.Lstat(path, &info))
		if first[info.Ino] == "" {
			first[info.Ino] = name
		}
		target, _ := os.Readlink(path)
		s := sight{Attributes: fmt.Sprintf("%o %d:%d %v %x link=%q target=%q %q", info.Mode, info.Uid, info.Gid, info.Mtim, info.Rdev, first[info.Ino], target, xattrsOf(path))}
		if entry.Type().IsRegular() {
			content, err := os.ReadFile(path)
			require.NoError(t, err)
			s.Content = fmt.Sprintf("%d %.8x", len(content), sha256.Sum256(content))
			s.Attributes += fmt.Sprint(" sparse=", info.Blocks*512 < info.Size)
		}
		all[name] = s
		return nil
	}))
	return all
}

func xattrsOf(path string) (all []string) {
	names, value := make([]byte, 4096), make([]byte, 4096)
	size, _ := unix.Llistxattr(path, names)
	for name := range strings.SplitSeq(string(names[:max(size, 0)]), "\x00") {
		if size, err := unix.Lgetxattr(path, name, value); err == nil {
			all = append(all, name+"="+string(value[:size]))
		}
	}
	slices.Sort(all)
	return all
}

// churn does to a place what applications and migrations do. A step that the place does not allow is left out.
func churn(random *rand.Rand, place string, steps int) {
	bases := []string{"a", "b", "c", "d e", "[x]*?\\", "\xff\n", "größe"}
	for range steps {
		var names, files, dirs []string
		_ = filepath.WalkDir(place, func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir():
				dirs = append(dirs, name)
			case entry.Type().IsRegular():
				files = append(files, name)
			}
			names = append(names, name)
			return nil
		})
		pick := func(all []string) string {
			if len(all) == 0 {
				return "/dev/null/none"
			}
			return all[random.IntN(len(all))]
		}
		fresh, name, file, inner := filepath.Join(pick(dirs), pick(bases)), pick(names), pick(files), pick(names[min(1, len(names)):])
		size := random.IntN([]int{1, 100, blockSize + 2, 5 * blockSize}[random.IntN(4)])
		switch random.IntN(19) {
		case 0, 1, 2, 3:
			if f, err := os.OpenFile(fresh, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640); err == nil {
				_, _ = f.Write(noise(random.Uint64(), size))
				_ = f.Close()
			}
		case 4, 5, 6:
			overwrite(random, file)
		case 7:
			_ = os.Truncate(file, int64(size*3))
		case 8, 9:
			_ = os.Mkdir(fresh, 0o750)
		case 10:
			_ = os.RemoveAll(inner)
		case 11, 12:
			_ = unix.Rename(inner, fresh)
		case 13:
			_ = os.Link(inner, fresh)
		case 14:
			_ = os.Symlink(pick(bases), fresh)
		case 15:
			_ = os.Chmod(pick(slices.Concat(files, dirs)), 0o700|fs.FileMode(random.IntN(0o100))|fs.ModeSetgid*fs.FileMode(random.IntN(2)))
		case 16:
			_ = os.Lchown(name, random.IntN(3), random.IntN(3))
		case 17:
			_ = unix.Lsetxattr(name, "user."+pick(bases[:2]), noise(random.Uint64(), 4), 0)
		case 18:
			_ = unix.Mknod(fresh, []uint32{unix.S_IFIFO, unix.S_IFCHR}[random.IntN(2)]|0o600, int(unix.Mkdev(4000, 70000)))
		}
	}
}

// overwrite keeps the size and the modification time.
func overwrite(random *rand.Rand, name string) {
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }()
	if info, err := file.Stat(); err == nil && info.Size() > 0 {
		_, _ = file.WriteAt(noise(random.Uint64(), 1), random.Int64N(info.Size()))
		_ = os.Chtimes(name, info.ModTime(), info.ModTime())
	}
}

// failUpgrades runs a failed upgrade on many places at once, with an unreliable destination and an interrupted rollback.
func failUpgrades(w *world, seed uint64, places int) {
	t, random := w.t, rand.New(rand.NewPCG(seed, 0))
	churnAll := func(steps int) {
		for _, p := range w.places {
			churn(random, p.Path, random.IntN(steps))
		}
	}
	for range places {
		place := w.place()
		if random.IntN(6) == 0 {
			w.write(place, 0, noise(random.Uint64(), 7*blockSize+5))
			continue
		}
		require.NoError(t, os.Mkdir(place, 0o755))
		churn(random, place, 60)
	}
	settle()
	for range 2 { // the second finds the baseline and the leftovers of the first
		churnAll(5)
		for _, p := range w.places {
			if random.IntN(8) > 0 { // or else it has no baseline
				w.backUp(p.Path, time.Duration(random.IntN(2))*time.Minute)
			}
		}
		churnAll(8)
		require.NoError(t, w.savepoint().Prepare(t.Context(), w.places))
		churnAll(5)
		require.NoError(t, w.savepoint().Seal(t.Context()))
		churnAll(2) // the power has gone before the upgrade has recorded that
		require.NoError(t, w.savepoint().Seal(t.Context()))
		earlier := w.states()
		churnAll(30)
		w.checkRollback(random, earlier)
		require.NoError(t, w.savepoint().Discard())
	}
}

func (w *world) states() (all []map[string]sight) {
	for _, p := range w.places {
		all = append(all, stateOf(w.t, p.Path))
	}
	return all
}

func (w *world) checkRollback(random *rand.Rand, earlier []map[string]sight) {
	t, failed := w.t, w.states()
	w.isDown = true
	if _, err := w.savepoint().RollBack(t.Context(), nil); err != nil {
		require.ErrorIs(t, err, errDown)
		require.Equal(t, failed, w.states(), "nothing is replaced until all is ready")
	}
	w.isDown = false
	errCut := errors.New("the power is cut")
	var way state.WayBack
	for attempt, err := 1, errCut; err != nil; attempt++ {
		require.ErrorIs(t, err, errCut)
		s, left := w.savepoint(), random.IntN(attempt*attempt*10)+attempt
		s.boot = fmt.Sprint("boot ", random.IntN(2))
		s.failpoint = func() error {
			left--
			if left < 0 {
				return errCut
			}
			return nil
		}
		way, err = s.RollBack(t.Context(), nil)
	}
	leftovers := way.Leftovers
	for i, p := range w.places {
		require.Equal(t, earlier[i], stateOf(t, p.Path), p.Path)
		kept := map[string]sight{}
		if at := slices.IndexFunc(leftovers, func(name string) bool { return strings.HasPrefix(name, p.Path+".") }); at >= 0 {
			kept = stateOf(t, leftovers[at])
		}
		for name, s := range failed[i] {
			if s.Content != earlier[i][name].Content {
				require.Equal(t, s.Content, kept[name].Content, "the leftover of %s has %q", p.Path, name)
			}
		}
		staged, _ := filepath.Glob(filepath.Join(filepath.Dir(p.Path), ".corebox*"))
		require.Empty(t, staged)
		churn(random, p.Path, 3) // the old version runs again
	}
	running := w.states()
	require.Equal(t, leftovers, w.rollBack())
	require.Equal(t, running, w.states(), "a rollback happens once")
}
