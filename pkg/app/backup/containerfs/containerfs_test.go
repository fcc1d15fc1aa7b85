package containerfs

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/storage"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

// newContainer has a link in its image, a volume behind that link, and a tmpfs that is a directory of this process.
func newContainer(t *testing.T) (_ FS, dir string) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	fsynctest.Write(t, dir, "own/srv/app/log=own image/srv/app/code=image volume/log=volume memory/log=memory secret=node")
	require.NoError(t, os.Symlink("srv/../srv/app", dir+"/image/app"))
	c := container.InspectResponse{
		GraphDriver: &storage.DriverData{Data: map[string]string{"UpperDir": dir + "/own", "LowerDir": dir + "/empty:" + dir + "/image"}},
		HostConfig:  &container.HostConfig{Tmpfs: map[string]string{dir + "/memory": ""}},
		State:       &container.State{Pid: os.Getpid()},
	}
	return Of(c, []spec.MountedPlace{{Target: "/app/data", Path: dir + "/volume"}}), dir
}

func TestAFileIsFoundWhereTheContainerHasWrittenIt(t *testing.T) {
	f, dir := newContainer(t)
	for name, want := range map[string]string{"/app/log": "own", "/app/data/log": "volume", dir + "/memory/log": "memory"} {
		file, err := f.Open(f.Resolve(name))
		require.NoError(t, err)
		content, err := io.ReadAll(file)
		require.NoError(t, err)
		require.NoError(t, file.Close())
		require.Equal(t, want, string(content))
		require.Equal(t, want == "volume", f.Persists(f.Resolve(name)))
	}
	_, err := f.Open("/srv/app/code")
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.NoError(t, f.Remove("/srv/app/data/log"))
	require.NoFileExists(t, dir+"/volume/log")
}

func TestNothingLeadsToTheNodeOrBlocks(t *testing.T) {
	f, dir := newContainer(t)
	for link, to := range map[string]string{"own/file": dir + "/secret", "own/dir": dir, "own/up": "..", "volume/up": "..", "own/loop": "loop"} {
		require.NoError(t, os.Symlink(to, filepath.Join(dir, link)))
	}
	require.NoError(t, unix.Mkfifo(dir+"/own/fifo", 0o600))
	for _, name := range []string{"/file", "/dir/secret", "/up/secret", "/srv/app/data/up/secret", "/loop", "/fifo", "/srv"} {
		for _, spelling := range []string{name, f.Resolve(name)} {
			_, err := f.Open(spelling)
			require.ErrorIs(t, err, fs.ErrNotExist, spelling)
		}
	}
	require.Error(t, f.Remove("/dir/secret"))
	_, err := OpenOnNode(dir+"/own/file", os.O_RDWR)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = CreateOnNode(dir + "/own/dir/new")
	require.Error(t, err)
}
