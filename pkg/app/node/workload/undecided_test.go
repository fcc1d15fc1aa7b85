package workload

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func TestAServiceThatIsHeldIsNeitherDeadNorWorking(t *testing.T) {
	wants := []condition.Want{{Group: "shop", Service: "db", Scale: 1, IsHeld: true}, {Group: "blog", Service: "web", Scale: 1}}
	c := Comparison{Findings: condition.Compare(wants, condition.Facts{})}
	require.Len(t, c.Dead(), 1)
	undecided := c.Undecided()
	require.Len(t, undecided, 1)
	require.Equal(t, finding.Scope{Kind: finding.Unknown, Application: "shop"}, undecided[0].Scope())
	require.Equal(t, finding.Pending, undecided[0].Severity)
	require.Empty(t, undecided[0].Hides, "or the status and rollouts would doubt the other services")
}
