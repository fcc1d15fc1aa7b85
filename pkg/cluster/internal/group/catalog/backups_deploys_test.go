package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestANodeWithoutAPlanIsTakenToMigrateAndUpgrade(t *testing.T) {
	revision := func(version string) (p plan) {
		p.draft.Group, p.draft.Digest = "shop", version
		for _, s := range []project.Service{{Name: "db", Data: []string{"./data"}}, {Name: "migrate", Once: true}, {Name: "web"}} {
			s.Images = []project.Image{{Pinned: version}}
			p.parts = append(p.parts, s)
			p.manifest.Services = append(p.manifest.Services, project.Entry{Placement: project.Placement{Name: s.Name}})
		}
		return p
	}
	c := Transfers{Catalog: &Catalog{Cache: &records.Cache{Nodes: map[string]registry.Node{"n1": {}}}, projects: map[string]*parts{}}}
	require.Equal(t, []string{"db", "migrate"}, c.irreversibleSteps(revision("1"), revision("2")))
	require.Empty(t, c.irreversibleSteps(revision("1"), revision("1")))
	c.Agree("shop", map[string][]string{"n1": nil})
	require.Empty(t, c.irreversibleSteps(revision("1"), revision("2")))
}

func TestARestoreOfOnlyTheDataDeploysNoFile(t *testing.T) {
	groups := map[string]rollout.Group{"shop": {Revisions: []rollout.Revision{{Number: 1, Digest: "present"}}}}
	c := Transfers{Catalog: &Catalog{Cache: &records.Cache{Groups: groups}, projects: map[string]*parts{}}}
	err := c.Recover(t.Context(), Recovery{Draft: c.Draft("shop", project.Manifest{}.Encode()), DataOnly: true})
	require.ErrorContains(t, err, "give only one of the two")
}
