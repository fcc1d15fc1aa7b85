package group

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestNoReaderCanTestAGuessAgainstAManifest(t *testing.T) {
	f := newFleet(t, 0)
	large := []project.File{{Path: "project/a", Data: make([]byte, 5<<20)}}
	seal := func(group string) project.Manifest {
		p := f.open().parts(group)
		require.NoError(t, p.loadSalt(t.Context()))
		m, err := p.seal(project.Loaded{Source: []byte("1234"), Services: []project.Service{{Hidden: []string{"1234"}}, {Files: large}}, Placements: make([]project.Placement, 2)})
		require.NoError(t, err)
		return m
	}
	actual, guess := seal("shop"), seal("other")
	require.NotEqual(t, actual.Source, guess.Source)
	require.NotEqual(t, actual.Services[0].Part, guess.Services[0].Part)
	require.NotEqual(t, actual.Services[1].Blobs, guess.Services[1].Blobs)
}

func TestLargeFilesTravelBesideTheirPart(t *testing.T) {
	whole := project.Service{Name: "web", Files: []project.File{{Path: "project/a", Data: make([]byte, 5<<20)}, {Path: "project/b", Data: []byte("b")}}}
	p := &parts{fresh: map[string][]byte{}}
	m, err := p.seal(project.Loaded{Services: []project.Service{whole}, Placements: make([]project.Placement, 1)})
	require.NoError(t, err)
	stored, err := p.service(t.Context(), m.Services[0].Part)
	require.NoError(t, err)
	require.Equal(t, whole.Outlined(), stored.Outlined())
	contents, err := project.Extract(p.blobs[m.Services[0].Blobs[0]])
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
