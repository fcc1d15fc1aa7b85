package bootdisk

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

func TestWhichKernelImagesMayBeStaged(t *testing.T) {
	running := sdboot.Image{SortKey: "corebox", Version: "1", RootHash: verity.Hash{1}, Kernel: true}
	for name, c := range map[string]struct {
		change  func(*sdboot.Image)
		refusal string
	}{
		"the longest version": {func(i *sdboot.Image) { i.Version = strings.Repeat("2", maxVersion) }, ""},
		"a longer one":        {func(i *sdboot.Image) { i.Version = strings.Repeat("2", maxVersion+1) }, "a version is"},
		"no version":          {func(i *sdboot.Image) { i.Version = "" }, "a version is"},
		"no kernel":           {func(i *sdboot.Image) { i.Kernel = false }, "not one of corebox"},
		"another system":      {func(i *sdboot.Image) { i.SortKey = "debian" }, "not one of corebox"},
		"the running root":    {func(i *sdboot.Image) { i.RootHash = running.RootHash }, "same version or root"},
	} {
		next := sdboot.Image{SortKey: "corebox", Version: "2", RootHash: verity.Hash{2}, Kernel: true}
		c.change(&next)
		err := checkImage(next, running, next.Version, next.RootHash.String())
		if c.refusal == "" {
			require.NoError(t, err, name)
			continue
		}
		require.ErrorContains(t, err, c.refusal, name)
	}
	require.Error(t, checkImage(sdboot.Image{SortKey: "corebox", Version: "2", Kernel: true}, running, "2", "no hash"))
}
