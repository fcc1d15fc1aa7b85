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

func TestKubeProxyIsOptionalWithoutFlannel(t *testing.T) {
	for _, spec := range []Spec{{}, {Adopted: true}} {
		c := Cluster{Spec: spec}
		problems := func(deleted bool, nodes int) []string {
			proxy := spec.Workloads()[1]
			proxy.Deleted, proxy.Nodes = deleted, nodes
			return c.Judge(now, Observed{DNS: true, Workloads: []Workload{proxy}}).Problems
		}
		require.Empty(t, problems(true, 0))
		require.Empty(t, problems(false, 0), "its nodeSelector matches no node")
		require.Equal(t, []string{"kube-proxy: no pod is ready"}, problems(false, 1))
	}
}

func TestPressureIsAProblemThatHoldsUpNoCommand(t *testing.T) {
	c := running()
	c.each("a", func(m *Member) { m.Pressure = "DiskPressure" })
	require.Equal(t, "it has DiskPressure", c.Problem(c.Members[0]))
	require.True(t, c.Done())
}

func TestFlannelsConfigurationGoesWithIt(t *testing.T) {
	c := running()
	c.Spec.Addons = nil
	require.Contains(t, Next(*c, Facts{Name: "a", Now: now, NetworkStale: true}).Steps, WriteNetwork)
}

func TestAVerdictCoversOnlyTheBootsThatWereReady(t *testing.T) {
	c := running()
	judge := func() { c.each("b", func(m *Member) { m.Workloads = c.Judge(now, Observed{DNS: true}) }) }
	c.each("abcd", func(m *Member) { m.BootID = m.Name })
	judge()
	require.True(t, c.Done())

	c.each("a", func(m *Member) { m.BootID, m.Ready = "second", false })
	judge()
	c.each("a", func(m *Member) { m.Ready = true })
	require.Equal(t, []string{"a has just become Ready, and its add-ons are not checked yet"}, c.Unusable())
	judge()
	require.True(t, c.Done())

	c.each("a", down)
	judge()
	require.True(t, c.Done(), "a node that is down holds up no command")
}
