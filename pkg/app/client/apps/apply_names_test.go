package apps

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestANodeThatTakesANameAfterTheCommitGetsNoVariables(t *testing.T) {
	commit := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	before, after := commit.Add(-time.Minute), commit.Add(time.Minute)
	for _, test := range []struct {
		selector                         string
		joined                           time.Time
		isAdmitted, isPublic, isWithheld bool
	}{
		{selector: "corebox.io/name=nas", joined: after, isWithheld: true},
		{selector: "corebox.io/name=nas", joined: before},
		{selector: "corebox.io/name=nas", joined: after, isAdmitted: true},
		{selector: "corebox.io/name=nas", joined: after, isPublic: true},
		{selector: "corebox.io/name=other", joined: after},
		{selector: "", joined: after},
	} {
		selector, err := rollout.ParseSelector(test.selector)
		require.NoError(t, err)
		n := records.WithFacts(registry.Node{Name: "nas", Joined: test.joined, Admitted: test.isAdmitted})
		require.Equal(t, test.isWithheld, earnsByLateName(n, commit, selector, []project.Entry{{Private: !test.isPublic}}), "%+v", test)
	}
}
