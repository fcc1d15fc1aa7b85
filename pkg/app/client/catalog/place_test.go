package catalog

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// setProject stores a revision of the group shop that has one service.
func (f *fleet) setProject(s project.Service) error {
	c := f.open()
	p := c.definitions("shop")
	f.must(p.loadSalt(f.Context()))
	m, err := p.seal(project.Loaded{Services: []project.Service{s}, Placements: []project.Placement{{Name: s.Name}}})
	f.must(err)
	_, _, err = Writer{Store: f.store}.Set(f.Context(), c, c.Draft("shop", m.Encode()), "alice")
	return err
}

func TestAServiceAndAnAddressKeepTheirLock(t *testing.T) {
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	standby := func(name, lock, address string) project.Service {
		return project.Service{Name: name, Lock: &project.Lock{Name: lock, Address: address}}
	}
	f.must(f.setProject(standby("front", "shop-front", "10.0.0.9")))
	for _, s := range []project.Service{standby("front", "shop-edge", ""), standby("proxy", "shop-proxy", "10.0.0.8 10.0.0.9")} {
		if err := f.setProject(s); err == nil || !strings.Contains(err.Error(), "still holds shop-front") {
			t.Errorf("%s with %v: %v", s.Name, *s.Lock, err)
		}
	}
	f.must(f.setProject(standby("proxy", "shop-front", "10.0.0.9")))
}

func TestADataNodeOutlastsItsService(t *testing.T) {
	f := newFleet(t, 0)
	db := project.Service{Name: "db", Data: []string{"the volume data"}}
	f.put(layout.Nodes+"n1", `{"name":"n1","machineID":"first"}`)
	require.NoError(t, f.setProject(db))
	require.NoError(t, f.setProject(project.Service{Name: "web"}))
	f.put(layout.Nodes+"n1", `{"name":"n1","machineID":"reinstalled"}`)
	require.ErrorContains(t, f.setProject(db), "has its data on a former node that was also named n1")
}

func TestTheRevisionInEffectSaysWhereTheDataIs(t *testing.T) {
	f := newFleet(t, 0)
	db := project.Service{Name: "db", Data: []string{"the volume data"}}
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	require.NoError(t, f.setProject(db))
	require.ErrorContains(t, f.setProject(project.Service{Name: "db"}), "--empty-volumes db", "n1 is down")
	for _, name := range []string{"paused", "reverted"} {
		require.NoError(t, f.setProject(project.Service{Name: name}))
	}
	all := f.open().Groups["shop"].Revisions
	f.put(layout.GroupRollouts+"shop", encode(rollout.Rollout{Target: all[2], Stable: all[0], Phase: rollout.Reverted, History: rollout.History{Earlier: map[int]rollout.Phase{2: rollout.Paused}}}))
	require.ErrorContains(t, f.setProject(project.Service{Name: "db"}), "--empty-volumes db")
}
