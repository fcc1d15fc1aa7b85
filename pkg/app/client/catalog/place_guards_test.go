package catalog

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// draftAfter stores one service as the group shop on one node, and returns a draft of some group with another service.
func draftAfter(t *testing.T, earlier project.Service, group string, s project.Service) (*Catalog, Draft) {
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1","address":"127.0.0.1"}`)
	require.NoError(t, f.setProject(earlier))
	c := f.open()
	p := c.definitions(group)
	require.NoError(t, p.loadSalt(t.Context()))
	m, err := p.seal(project.Loaded{Services: []project.Service{s}, Placements: []project.Placement{{Name: s.Name}}})
	require.NoError(t, err)
	return c, c.Draft(group, m.Encode())
}

func databaseOf(name, digest string) project.Service {
	return project.Service{Name: name, Data: []string{"the volume at /data of " + name}, Images: []project.Image{{Name: "db:1", Pinned: "db@sha256:" + digest}}}
}

func TestNoGroupAdoptsDataThatIsInUse(t *testing.T) {
	c, d := draftAfter(t, databaseOf("db", "1"), "blog", databaseOf("db", "1"))
	d.Consents.Adopt = "shop"
	_, err := c.Place(t.Context(), d)
	require.ErrorContains(t, err, "still uses its data")
}

func TestOnlyANodeThatIsUpHandsAnAnonymousVolumeOver(t *testing.T) {
	c, d := draftAfter(t, databaseOf("db", "1"), "shop", databaseOf("store", "1"))
	delete(c.Live, "n1")
	_, err := c.Place(t.Context(), d)
	require.ErrorContains(t, err, "without the data that db has")
	c.Live["n1"] = registry.Status{Compose: project.BaseAbility}
	_, err = c.Place(t.Context(), d)
	require.NoError(t, err)
}

func TestAnEarlierImageIsNoMovedTag(t *testing.T) {
	for _, goesBack := range []bool{false, true} {
		c, d := draftAfter(t, databaseOf("db", "1"), "shop", databaseOf("db", "2"))
		warned := false
		c.Warn = func(text string) { warned = warned || strings.Contains(text, "has moved") }
		d.GoesBack = goesBack
		_, err := c.Place(t.Context(), d)
		require.NoError(t, err)
		require.Equal(t, !goesBack, warned)
	}
}

func TestAPrivatePortOfAnotherGroupGetsADetour(t *testing.T) {
	ports := fmt.Appendf(nil, `[{"host_ip":%q,"target":80,"published":"80","protocol":"tcp"}]`, privateport.Address())
	web := project.Service{Name: "web", Claims: []string{project.PrivateClaim(80, "tcp")}, Definition: project.Definition{"ports": ports}}
	c, d := draftAfter(t, web, "blog", web)
	d, err := c.Place(t.Context(), d)
	require.NoError(t, err)
	m, err := project.ParseManifest(d.Text)
	require.NoError(t, err)
	services, err := c.definitions("blog").services(t.Context(), m)
	require.NoError(t, err)
	require.Len(t, services[0].Detours(), 1)
}

func TestNothingIsPlacedThatWouldEscapeItsConfinement(t *testing.T) {
	web := project.Service{Name: "web", Definition: project.Definition{"network_mode": json.RawMessage(`"host"`)}}
	c, d := draftAfter(t, web, "blog", web)
	d.Confinement = Confine
	_, err := c.Place(t.Context(), d)
	require.ErrorContains(t, err, "because it has network_mode: host")
}
