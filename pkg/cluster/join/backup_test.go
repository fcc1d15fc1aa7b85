package join

import (
	"slices"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
)

func TestWhichStoresARestoreTries(t *testing.T) {
	span := func(store string, from, to, first, last int64) snapshot.Range {
		return snapshot.Range{
			Store: store, From: snapshot.Moment{Revision: first, Time: time.Unix(from, 0)}, To: snapshot.Moment{Revision: last, Time: time.Unix(to, 0)},
		}
	}
	// A cluster, a node before it joined, the cluster after a restore, and a blank node.
	ranges := []snapshot.Range{span("a", 10, 50, 1, 900), span("b", 20, 21, 1, 2), span("c", 60, 70, 5000, 5100), span("c", 75, 80, 5200, 5300), span("d", 90, 90, 1, 1)}
	for name, test := range map[string]struct {
		point snapshot.Point
		want  []uint64
	}{
		"the newest never falls back to before a restore": {snapshot.Point{}, []uint64{0xd, 0xc}},
		"a time":        {snapshot.Point{Time: time.Unix(20, 0)}, []uint64{0xa}},
		"a revision":    {snapshot.Point{Revision: 5250}, []uint64{0xc}},
		"a store":       {snapshot.Point{Store: 0xb}, []uint64{0xb}},
		"after the end": {snapshot.Point{Time: time.Unix(55, 0)}, []uint64{0}},
		"not covered":   {snapshot.Point{Revision: 3000}, []uint64{0}},
	} {
		if got := candidates(ranges, test.point); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %x, want %x", name, got, test.want)
		}
	}
	if got := candidates([]snapshot.Range{span("a", 1, 2, 1, 9), span("a", 3, 4, 1, 5)}, snapshot.Point{}); !slices.Equal(got, []uint64{0xa}) {
		t.Errorf("two ranges of one store: got %x", got)
	}
	if got := candidates(nil, snapshot.Point{}); !slices.Equal(got, []uint64{0}) {
		t.Errorf("no backups: got %x", got)
	}
}

func TestWhichGrantsAreBehind(t *testing.T) {
	own := local.State{Node: registry.Node{Replica: true, Moves: 1}, Trust: registry.Trust{Serial: 5}}
	for name, test := range map[string]struct {
		change                    func(*authority.Grant)
		withQuorum, withoutQuorum bool
	}{
		"the same":     {func(*authority.Grant) {}, false, false},
		"an old trust": {func(g *authority.Grant) { g.Trust.Serial-- }, true, true},
		"a demotion":   {func(g *authority.Grant) { g.Node.Replica = false }, false, true},
		"fewer moves":  {func(g *authority.Grant) { g.Node.Moves-- }, false, true},
	} {
		for current, want := range map[bool]bool{true: test.withQuorum, false: test.withoutQuorum} {
			g := authority.Grant{Node: own.Node, Trust: own.Trust, Current: current}
			test.change(&g)
			if got := behind(own, g, time.Now()); got != want {
				t.Errorf("%s, quorum %t: got %t", name, current, got)
			}
		}
	}
}
