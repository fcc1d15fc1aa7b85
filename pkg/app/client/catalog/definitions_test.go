package catalog

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestNoReaderCanTestAGuessAgainstAManifest(t *testing.T) {
	f := newFleet(t, 0)
	large := []project.File{{Path: "project/a", Data: make([]byte, 5<<20)}}
	seal := func(group string) project.Manifest {
		p := f.open().definitions(group)
		require.NoError(t, p.loadSalt(t.Context()))
		m, err := p.seal(project.Loaded{Source: []byte("1234"), Services: []project.Service{{Hidden: []string{"1234"}}, {Files: large}}, Placements: make([]project.Placement, 2)})
		require.NoError(t, err)
		return m
	}
	actual, guess := seal("shop"), seal("other")
	require.NotEqual(t, actual.Source, guess.Source)
	require.NotEqual(t, actual.Services[0].DefinitionID, guess.Services[0].DefinitionID)
	require.NotEqual(t, actual.Services[1].Blobs, guess.Services[1].Blobs)
}

func TestLargeFilesTravelBesideTheirDefinition(t *testing.T) {
	whole := project.Service{Name: "web", Files: []project.File{{Path: "project/a", Data: make([]byte, 5<<20)}, {Path: "project/b", Data: []byte("b")}}}
	p := &definitions{fresh: map[string][]byte{}}
	m, err := p.seal(project.Loaded{Services: []project.Service{whole}, Placements: make([]project.Placement, 1)})
	require.NoError(t, err)
	stored, err := p.service(t.Context(), m.Services[0].DefinitionID)
	require.NoError(t, err)
	require.Equal(t, whole.Outlined(), stored.Outlined())
	archive := p.blobs[m.Services[0].Blobs[0]]
	contents, err := project.Extract(io.NewSectionReader(archive.Content, 0, archive.Size))
	require.NoError(t, err)
	arrived, err := stored.WithContents(contents)
	require.NoError(t, err)
	require.Equal(t, whole.Outlined(), arrived.Outlined())
	for i, f := range whole.Files {
		require.True(t, bytes.Equal(f.Data, arrived.Files[i].Data))
	}

	_, err = stored.WithContents(contents[1:])
	require.ErrorContains(t, err, "damaged")
	_, err = stored.WithContents(contents[:len(contents)-1])
	require.ErrorContains(t, err, "damaged")
}

// A blob server gives a private definition only to nodes whose labels an operator has granted.
func TestAServiceWithHiddenValuesIsPrivate(t *testing.T) {
	p := &definitions{salt: []byte("salt"), fresh: map[string][]byte{}}
	m, err := p.seal(project.Loaded{
		Services:   []project.Service{{Name: "web"}, {Name: "db", Hidden: []string{"password"}}},
		Placements: []project.Placement{{Name: "web"}, {Name: "db"}},
	})
	if err != nil || m.Services[0].Private || !m.Services[1].Private {
		t.Errorf("%+v, %v", m, err)
	}
}

func TestOnlyUnusedDefinitionsAreDeleted(t *testing.T) {
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	f.put(string(keys.Definition("shop", "unused")), "x")
	f.put(string(keys.Definition("shop2", "unused")), "x")
	for _, name := range []string{"first", "second"} {
		f.must(f.setProject(project.Service{Name: name}))
	}
	if value, err := keys.Definition("shop", "unused").Get(t.Context(), f.store); value != nil || err != nil {
		t.Errorf("a new revision leaves an unused part: %v", err)
	}
	f.put(string(keys.Definition("shop", "the last write")), "x")
	c := f.open()
	sweep := func(meanwhile func()) {
		listed, _, err := keys.Definitions("shop").Entries(t.Context(), f.store)
		f.must(err)
		meanwhile()
		f.must(Writer{Store: f.store}.sweepDefinitions(t.Context(), c, "shop", c.Groups["shop"].Revisions, listed))
	}
	anotherOperatorWrites := func() { f.put(string(keys.Definition("shop", "of another operator")), "x") }
	sweep(anotherOperatorWrites)
	sweep(anotherOperatorWrites) // now it has been listed, and is written again
	want := map[string]bool{string(keys.Definition("shop2", "unused")): true, string(keys.Definition("shop", "of another operator")): true, string(keys.Definition("shop", saltID)): true}
	want[string(keys.Definition("shop", "the last write"))] = false
	for _, r := range c.Groups["shop"].Revisions {
		m, err := c.Manifest(t.Context(), "shop", r)
		f.must(err)
		want[string(keys.Definition("shop", m.Source))], want[string(keys.Definition("shop", m.Services[0].DefinitionID))] = true, true
	}
	for key, kept := range want {
		if value, err := keyspace.Key[[]byte](key).Get(t.Context(), f.store); err != nil || (value != nil) != kept {
			t.Errorf("%s: want kept %t, %v", key, kept, err)
		}
	}
}
