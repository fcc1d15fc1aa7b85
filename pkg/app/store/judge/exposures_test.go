package judge

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func TestAnOpenPortIsAProblemOfItsApplicationThatHoldsNothingUp(t *testing.T) {
	port, isolation := about(finding.OpenPort, "shop", "", "shop/web"), about(finding.Isolation, "shop", "", "shop")
	port.Severity, isolation.Severity = finding.Warning, finding.Warning
	f := shop(t)
	publishes(port, isolation)(&f)
	want := []string{"group shop: open port shop/web: is broken", "group shop: warning: isolation shop: is broken"}
	lines := func(all []finding.Finding) (lines []string) {
		for _, each := range all {
			lines = append(lines, each.Line())
		}
		return lines
	}
	require.Equal(t, want, lines(WithExposuresOfGroups(slices.Concat(Node("n1", f.Nodes["n1"]), Node("n2", f.Nodes["n1"])))))

	a := f.Judge()
	require.Equal(t, want, lines(a.Findings))
	require.Equal(t, Running, a.State)
	failures, _, _ := a.Verdict(Health{Services: []string{"web"}}, 0)
	require.Empty(t, failures)
	node := registry.Entry{Status: f.Nodes["n1"]}
	require.Empty(t, Return(registry.Entry{}, node))
	require.Empty(t, GroupOnNode("shop", node))
}
