package snapshot

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kv/server"
)

func TestBackupsOfRelease040(t *testing.T) {
	backups, _ := released(t)
	_, problems, err := backups.Verify(t.Context())
	require.NoError(t, err)
	require.Empty(t, problems)
	for point, want := range map[Point]string{{}: "green", {Revision: 3}: "red", {Revision: 4}: "blue"} {
		color, err := colorAt(t, backups, point)
		require.NoError(t, err)
		require.Equal(t, want, color)
	}
}

// The member was killed, and its last write is only in its log.
func TestDataDirectoryOfRelease040(t *testing.T) {
	dir := unpack(t, "data-0.4.0")
	member := quietMember(t, server.Config{Dir: filepath.Join(dir, "data")})
	require.NoError(t, member.Damage())
	for key, want := range map[string]string{"color": "green", "last": "unflushed"} {
		v, err := member.View().Get([]byte(key), 0)
		require.NoError(t, err)
		require.Equal(t, want, string(v.Value()))
	}
}

// The backups in testdata have two chains, with the revisions 1 to 4 and 4 to 7.
func TestBackupsOfRelease030(t *testing.T) {
	dir, err := filepath.Abs("testdata/backups-0.3.0")
	require.NoError(t, err)
	backups, err := OpenBackups(dir, nil)
	require.NoError(t, err)
	ranges, err := backups.List(t.Context())
	if err != nil || len(ranges) != 2 {
		t.Fatalf("the ranges are %+v: %v", ranges, err)
	}
	for point, want := range map[Point]string{{}: "blue", {Revision: 3}: "red", {Time: ranges[0].To.Time.Add(-1)}: "red"} {
		_, err := backups.Restore(t.Context(), point, Options{Member: server.Config{Dir: t.TempDir()}, Inspect: func(keys Keys) error {
			values, err := keys("color")
			if got := string(values["color"]); got != want {
				t.Errorf("%+v has %q, want %q", point, got, want)
			}
			return err
		}})
		require.NoError(t, err)
	}
	results, err := backups.Replay(t.Context(), t.TempDir())
	if err != nil || len(results) != 2 || results[0].Err != nil || results[1].Err != nil {
		t.Errorf("replayed %+v: %v", results, err)
	}
}
