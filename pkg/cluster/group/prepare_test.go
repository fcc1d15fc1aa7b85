package group

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestAMigrationIsDueOnceForARevision(t *testing.T) {
	m := project.Manifest{Services: []project.Entry{{Placement: project.Placement{Name: "migrate", Once: true}}, {Placement: project.Placement{Name: "web"}}}}
	var held project.Assignment
	for _, turn := range []struct {
		why, share          string
		restore, skips, due bool
	}{
		{why: "the first revision", share: "v1+1", due: true},
		{why: "a relabelling", share: "v1+3"},
		{why: "the next revision", share: "v2+3", due: true},
		{why: "its revert", share: "v1+3", restore: true},
		{why: "a relabelling after the revert", share: "v1+1"},
		{why: "a retry", share: "v2+1", due: true},
		{why: "a move", share: "v3+1", skips: true},
		{why: "the deploy after it", share: "v4+1", due: true},
	} {
		err := m.SetConsents(project.Consents{}, 1)
		require.NoError(t, err)
		if turn.skips {
			m.SkipMigrations([]string{"migrate"})
		}
		held, err = (&preparation{restore: turn.restore, services: map[string]project.Service{"": {Name: "migrate"}}}).assign(m, project.ParseShare(turn.share), held)
		if err != nil || held.Services[0].Changed != turn.due {
			t.Fatalf("%s: %+v, %v", turn.why, held, err)
		}
	}
}

// A Depot gives a private part only to nodes whose labels an operator has granted.
func TestAServiceWithHiddenValuesIsPrivate(t *testing.T) {
	p := &parts{salt: []byte("salt"), fresh: map[string][]byte{}}
	m, err := p.seal(project.Loaded{
		Services:   []project.Service{{Name: "web"}, {Name: "db", Hidden: []string{"password"}}},
		Placements: []project.Placement{{Name: "web"}, {Name: "db"}},
	})
	if err != nil || m.Services[0].Private || !m.Services[1].Private {
		t.Errorf("%+v, %v", m, err)
	}
}
