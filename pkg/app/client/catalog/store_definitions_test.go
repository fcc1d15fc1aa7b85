package catalog

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestARevisionWritesOnlyTheDefinitionsThatTheStoreLacks(t *testing.T) {
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	written := func(key string) int64 {
		reply, err := f.store.Get(t.Context(), key)
		require.NoError(t, err)
		require.Len(t, reply.Kvs, 1, key)
		return reply.Kvs[0].ModRevision
	}
	set := func(version string) (web, db string) {
		c := f.open()
		p := c.definitions("shop")
		require.NoError(t, c.readAhead(t.Context(), "shop", false))
		require.NoError(t, p.prepare(t.Context()))
		m, err := p.seal(project.Loaded{
			Services:   []project.Service{{Name: "web", Files: []project.File{{Path: "project/a", Data: []byte(version)}}}, {Name: "db"}},
			Placements: []project.Placement{{Name: "web"}, {Name: "db"}},
		})
		require.NoError(t, err)
		_, _, err = Writer{Store: f.store}.Set(t.Context(), c, c.Draft("shop", m.Encode()), "alice")
		require.NoError(t, err)
		return string(keys.Definition("shop", m.Services[0].DefinitionID)), string(keys.Definition("shop", m.Services[1].DefinitionID))
	}
	_, db := set("1")
	first := written(db)
	web, _ := set("2")
	require.Equal(t, first, written(db))
	require.Equal(t, written(layout.Specs+"shop"), written(web), "a small part takes no transaction of its own")

	_, err := f.store.Delete(t.Context(), db)
	require.NoError(t, err)
	set("3")
	require.Equal(t, written(layout.Specs+"shop"), written(db))
}

func TestAnArchiveHasItsServicesLastOneAsItsBase(t *testing.T) {
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	archived := func(name, digit string) project.Service {
		return project.Service{Name: name, Archive: &project.Archive{Blob: project.Blob{Digest: strings.Repeat(digit, 64)}}}
	}
	require.NoError(t, f.setProject(archived("web", "1")))
	for _, name := range []string{"web", "renamed"} {
		c := f.open()
		p := c.definitions("shop")
		require.NoError(t, p.loadSalt(t.Context()))
		m, err := p.seal(project.Loaded{Services: []project.Service{archived(name, "2")}, Placements: []project.Placement{{Name: name}}})
		require.NoError(t, err)
		require.Equal(t, map[string]string{strings.Repeat("2", 64): strings.Repeat("1", 64)}, c.earlierArchives(t.Context(), c.Draft("shop", m.Encode())))
	}
}
