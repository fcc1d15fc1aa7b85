package snapshot

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kv/server"
)

// released returns a copy of backups that an earlier release wrote: color is red, blue, then a second
// snapshot, and green.
func released(t *testing.T) (backups *Backups, files func(kind string) []string) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/backups-0.4.0")))
	backups, err := OpenBackups(dir, nil)
	require.NoError(t, err)
	return backups, func(kind string) []string {
		found, err := filepath.Glob(filepath.Join(dir, "*", kind+"-*"))
		require.NoError(t, err)
		return found
	}
}

func colorAt(t *testing.T, backups *Backups, point Point) (color string, err error) {
	_, err = backups.Restore(t.Context(), point, Options{Member: server.Config{Dir: t.TempDir()}, Inspect: func(keys Keys) error {
		values, err := keys("color")
		color = string(values["color"])
		return err
	}})
	return color, err
}

func TestRestoreGoesAroundABadSnapshot(t *testing.T) {
	backups, files := released(t)
	skipped := 0
	backups.OnBadSnapshot(func(error) { skipped++ })
	require.NoError(t, os.Truncate(files("snapshot")[1], 100))
	color, err := colorAt(t, backups, Point{})
	require.NoError(t, err)
	require.Equal(t, "green", color)
	require.Equal(t, 1, skipped)

	require.NoError(t, os.Remove(files("log")[2]))
	_, err = colorAt(t, backups, Point{})
	require.ErrorContains(t, err, "snapshot-", "it settles for no earlier state")
}

func TestAdviceAfterABadLogWorks(t *testing.T) {
	backups, files := released(t)
	last := files("log")[len(files("log"))-1]
	require.NoError(t, os.Truncate(last, 20))
	_, err := colorAt(t, backups, Point{})
	require.ErrorContains(t, err, "move it away and restore with --to-revision 4")
	require.NoError(t, os.Remove(last))
	color, err := colorAt(t, backups, Point{Revision: 4})
	require.NoError(t, err)
	require.Equal(t, "blue", color)
}

func TestGapIsNamed(t *testing.T) {
	backups, files := released(t)
	gaps, err := backups.Gaps(t.Context())
	require.NoError(t, err)
	require.Empty(t, gaps)
	require.NoError(t, os.Remove(files("log")[2]))
	gaps, err = backups.Gaps(t.Context())
	require.NoError(t, err)
	require.Len(t, gaps, 1)
	require.Contains(t, gaps[0], "the revisions 2 to 3")
}

func TestRestartedMemberContinuesItsChain(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	s.away.Store(true)
	for _, key := range []string{"a", "b", "c"} {
		s.put(key, 1)
	}
	s.stop()
	require.NoError(t, s.member.Stop())
	s.member = quietMember(t, server.Config{Dir: s.data, KeepTail: true})
	s.away.Store(false)
	s.takeOver()
	s.caughtUp()
	require.Len(t, s.files("*/snapshot-*"), 1)
	require.Contains(t, s.restored(Point{Revision: 3}), "revision 3 ")
}
