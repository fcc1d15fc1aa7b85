//go:build full

package upgrade

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/scripts/internal/rack"
)

// TestUpgradesFromThePreviousRelease has nodes whose first version is the kvd and the noded of version.Previous. Their
// replicas begin the first upgrade, and one of this release ends it.
// TestAClusterUpgradesTwice does the same with VMs.
func TestUpgradesFromThePreviousRelease(t *testing.T) {
	built, err := exec.Command("../../released", "binary", version.Previous).Output()
	require.NoError(t, err)
	f := newFleetOf(t, rack.Programs(t, strings.TrimSpace(string(built))), 0)

	f.latest = &order{version: "2", flaw: rack.Good, batch: 1}
	f.orders["2"] = f.latest
	output, err := f.Nodectl("upgrade", "--image", f.Release("2", rack.Good), "--from", f.Release(rack.FirstVersion, rack.Good))
	t.Log(output)
	require.NoError(t, err)
	require.NotContains(t, output, "has to keep running", "the cluster drives")
	require.NoError(t, f.hasArrived(f.latest), "the command has returned too early")
	require.NoError(t, f.Do("upgrade good 1 3s 1"))
	require.NoError(t, f.Finish())
}
