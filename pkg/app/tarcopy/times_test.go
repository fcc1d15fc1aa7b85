package tarcopy

import (
	"archive/tar"
	"bytes"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Which times a file system can store differs: ext4 ends in 2446.
func TestADownloadKeepsAnyTimeOrWarns(t *testing.T) {
	for _, year := range []int{1500, 1960, 2262, 2300, 9999} {
		modified := time.Date(year, 6, 1, 0, 0, 0, 0, time.UTC)
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		require.NoError(t, w.WriteHeader(&tar.Header{Name: "dir/", Typeflag: tar.TypeDir, Mode: 0o755, ModTime: modified}))
		require.NoError(t, w.WriteHeader(&tar.Header{Name: "dir/file", Typeflag: tar.TypeReg, Mode: 0o644, ModTime: modified}))
		require.NoError(t, w.Close())

		warnings := ""
		x, err := NewExtraction(t.TempDir(), "dir", false, func(format string, args ...any) { warnings += fmt.Sprintf(format+"\n", args...) })
		require.NoError(t, err)
		final, err := x.Read(&archive)
		require.NoError(t, err)
		for _, name := range []string{"", "/file"} {
			info, err := os.Stat(final + name)
			require.NoError(t, err)
			if info.ModTime().Equal(modified) {
				require.Empty(t, warnings)
				continue
			}
			require.Contains(t, warnings, fmt.Sprintf("cannot store the time %d-06-01 00:00:00 of dir%s\n", year, name))
			require.Equal(t, year > 2000, info.ModTime().Year() > 2000, "%d has wrapped round to %s", year, info.ModTime())
		}
	}
}
