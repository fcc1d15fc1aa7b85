package aging

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestUsageChangesInSteps(t *testing.T) {
	root := local.Root(t.TempDir())
	require.Zero(t, Usage(root, registry.Usage{}))

	require.NoError(t, os.Mkdir(root.Path("/proc"), 0o755))
	require.NoError(t, os.Mkdir(root.Path("/var"), 0o755))
	var usage registry.Usage
	for _, step := range []struct{ used, shown int }{{2, 2}, {40, 40}, {44, 40}, {36, 40}, {45, 45}, {40, 40}} {
		text := fmt.Appendf(nil, "MemTotal: 100 kB\nMemAvailable: %d kB\n", 100-step.used)
		require.NoError(t, os.WriteFile(root.Path("/proc/meminfo"), text, 0o644))
		usage = Usage(root, usage)
		require.Equal(t, step.shown, usage.MemoryPercent)
	}
	require.EqualValues(t, 100<<10, usage.MemoryBytes)
	require.Positive(t, usage.DiskBytes)
}
