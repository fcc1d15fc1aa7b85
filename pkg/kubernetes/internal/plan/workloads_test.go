package plan

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeletedCoreDNSIsRestoredUnlessReplaced(t *testing.T) {
	c := running()
	judge := func(served, deleted bool) {
		coreDNS := c.Spec.Workloads()[0]
		coreDNS.Deleted = deleted
		c.each("b", func(m *Member) { m.Workloads = c.Judge(now, Observed{DNS: served, Workloads: []Workload{coreDNS}}) })
	}
	judge(true, true)
	require.False(t, c.NeedsRestore(), "another server has the Service")
	judge(false, false)
	require.False(t, c.NeedsRestore(), "it is only broken")
	judge(false, true)
	require.True(t, c.NeedsRestore())
	require.Equal(t, []Addon{CoreDNS}, c.MissingAddons())

	c.Spec.Generation++
	require.False(t, c.NeedsRestore(), "the report is older than the command")
	c.Spec.Generation--
	c.Progress.Applied = ""
	judge(false, true)
	require.False(t, c.NeedsRestore(), "the add-ons are still to be installed")
}

func TestOldBridgeMattersOnlyToOtherNetworks(t *testing.T) {
	c := running()
	c.each("c", func(m *Member) { m.OldBridge = true })
	require.Empty(t, c.Warnings())
	c.Spec.Addons = nil
	require.Len(t, c.Warnings(), 1)
	require.Contains(t, c.Warnings()[0], "c has the bridge box0")
}
