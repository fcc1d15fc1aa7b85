package staging

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestHardLinksBetweenMountsAreJoined(t *testing.T) {
	need.Root(t)
	dir, then := t.TempDir(), time.Unix(1700000000, 0)
	for name, content := range map[string]string{"a/film": "film", "b/film": "film", "b/copy": "film", "c/film": "a later cut"} {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		require.NoError(t, os.Chtimes(path, then, then))
		if name != "b/copy" {
			require.NoError(t, unix.Setxattr(path, frozen.LinkAttribute, []byte("1:2"), 0))
		}
	}
	require.NoError(t, os.Link(dir+"/b/film", dir+"/b/second"))
	require.NoError(t, os.Chtimes(dir+"/b", then, then))

	links := Links{}
	require.NoError(t, links.Join([]Arrival{{Staged: dir + "/a"}, {Staged: dir + "/empty"}}))
	require.NoError(t, links.Join([]Arrival{{Staged: dir + "/b"}, {Staged: dir + "/c"}}))
	stat := func(name string) os.FileInfo {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		return info
	}
	for name, isLinked := range map[string]bool{"b/film": true, "b/second": true, "b/copy": false, "c/film": false} {
		require.Equal(t, isLinked, os.SameFile(stat("a/film"), stat(name)), name)
		_, err := unix.Getxattr(filepath.Join(dir, name), frozen.LinkAttribute, nil)
		require.ErrorIs(t, err, unix.ENODATA, name)
	}
	require.Equal(t, then, stat("b").ModTime())
}
