package download

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

func TestWhichHashesAMirrorMayLack(t *testing.T) {
	const missing, unreadable = "missing", "unreadable"
	version, good := plan.Version{Minor: 34}, strings.Repeat("ab", 32)
	first, second := Programs()[0], Programs()[1]
	for _, c := range []struct {
		name, hash string // of one file for arm64
		pins       int    // for arm64
		refusal    string
	}{
		{name: first, hash: good, pins: len(Programs()) + 1},
		{name: first, hash: missing},
		{name: plan.ImageArchive, hash: missing, pins: len(Programs())},
		{name: second, hash: missing, refusal: errNotFound.Error()},
		{name: first, hash: unreadable, refusal: "is a directory"},
		{name: plan.ImageArchive, hash: unreadable, refusal: "is a directory"},
		{name: second, hash: "abcd", refusal: "does not hold a SHA-256"},
		{name: second, hash: good + "x", refusal: "does not hold a SHA-256"},
	} {
		mirror := Mirror(t.TempDir())
		for _, arch := range []string{"amd64", "arm64"} {
			for _, name := range append(Programs(), plan.ImageArchive) {
				file, hash := mirror.url(version, arch, name)+".sha256", good
				if arch == "arm64" && name == c.name {
					hash = c.hash
				}
				require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
				if hash == unreadable {
					require.NoError(t, os.Mkdir(file, 0o755))
				} else if hash != missing {
					require.NoError(t, os.WriteFile(file, []byte(hash), 0o644))
				}
			}
		}
		hashes, err := mirror.Hashes(t.Context(), version)
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal, c)
			continue
		}
		require.NoError(t, err, c)
		pins := slices.DeleteFunc(slices.Collect(maps.Keys(hashes)), func(key string) bool { return !strings.HasPrefix(key, "arm64/") })
		require.Len(t, pins, c.pins, c)
	}
}
