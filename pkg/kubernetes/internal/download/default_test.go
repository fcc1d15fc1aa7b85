package download

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

func TestANewClusterGetsTheDefaultOrTheNewestBundledVersion(t *testing.T) {
	const now = plan.DefaultMinor
	for title, c := range map[string]struct {
		minors   []int
		isBundle bool
		want     int
	}{
		"a copy of upstream":     {minors: []int{now - 1, now, now + 1}, want: now},
		"an older copy":          {minors: []int{now - 2, now - 1}, want: now - 1},
		"an older bundle":        {minors: []int{now - 3, now - 2}, isBundle: true, want: now - 2},
		"a bundle that is ahead": {minors: []int{now, now + 1}, isBundle: true, want: now + 1},
	} {
		mirror, files := Mirror(t.TempDir()), Programs()
		if c.isBundle {
			files = append(files, plan.ImageArchive)
		}
		write := func(name, text string) {
			require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
			require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
		}
		for _, minor := range c.minors {
			version := plan.Version{Minor: minor, Patch: 2}
			write(mirror.latestURL(version), version.String())
			for _, file := range files {
				write(mirror.url(version, "amd64", file)+".sha256", strings.Repeat("0", 64))
			}
		}
		version, err := mirror.Resolve(t.Context(), "")
		require.NoError(t, err, title)
		require.Equal(t, plan.Version{Minor: c.want, Patch: 2}, version, title)
	}
	_, err := Mirror(t.TempDir()).Resolve(t.Context(), "")
	require.ErrorContains(t, err, "cannot find a release")
}
