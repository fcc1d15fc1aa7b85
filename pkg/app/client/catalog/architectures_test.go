package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheArchitecturesOfAnApplication(t *testing.T) {
	selector, err := rollout.ParseSelector("role=db")
	require.NoError(t, err)
	r, m := rollout.Revision{Number: 1, Digest: "1", Selector: selector}, records.New()
	m.Groups["shop"], m.Rollouts["shop"] = rollout.Group{Revisions: []rollout.Revision{r}}, rollout.Rollout{Target: r, Stable: r, Phase: rollout.Done}
	m.Nodes["n1"], m.Nodes["n2"] = registry.Node{Labels: registry.Labels{"role": "db"}}, registry.Node{}
	c := New(m, nil)
	require.Equal(t, project.Architectures{InUse: []string{"amd64", "arm64"}}, c.architectures("shop"), "no node says")
	m.Live["n1"], m.Live["n2"] = registry.Status{Architecture: "arm64"}, registry.Status{Architecture: "amd64"}
	require.Equal(t, project.Architectures{InUse: []string{"arm64"}, Others: []string{"amd64"}}, c.architectures("shop"))
}
