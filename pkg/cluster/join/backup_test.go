package join

import (
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
)

func TestWhichStoreARestoreTakes(t *testing.T) {
	// Stores whose names begin with c have a cluster.
	store := func(name string, first, last, end int64) snapshot.Range {
		return snapshot.Range{Store: name, From: snapshot.Moment{Revision: first}, To: snapshot.Moment{Revision: last, Time: time.Unix(end, 0)}}
	}
	const ask = "ask"
	first, restored := store("c1", 1, 900, 50), store("c2", revisionBump+900, revisionBump+950, 70)
	for name, test := range map[string]struct {
		stores []snapshot.Range
		byTime bool
		want   string
	}{
		"no backups":                       {nil, false, ""},
		"nodes before they joined":         {[]snapshot.Range{store("b1", 1, 2, 20), first, store("b2", 1, 1, 90)}, false, "c1"},
		"a busy node before it joined":     {[]snapshot.Range{store("b1", 1, 5000, 20), first}, false, "c1"},
		"a restored cluster":               {[]snapshot.Range{first, restored, store("b2", 1, 1, 90)}, false, "c2"},
		"one restored from an empty store": {[]snapshot.Range{first, store("c2", revisionBump, revisionBump+50, 70)}, false, "c2"},
		"a clock was ahead before that":    {[]snapshot.Range{store("c1", 1, 900, 9999), restored}, false, ask},
		"both claim the time":              {[]snapshot.Range{first, restored}, true, ask},
		"two clusters, whatever the clock": {[]snapshot.Range{first, store("c3", 1, 20, 40)}, false, ask},
		"a new cluster with fewer writes":  {[]snapshot.Range{first, store("c3", 1, 20, 90)}, false, ask},
		"the restored one lost its keys":   {[]snapshot.Range{first, store("b3", revisionBump+900, revisionBump+950, 70)}, false, "b3"},
		"and the clock was ahead":          {[]snapshot.Range{store("c1", 1, 900, 9999), store("b3", revisionBump+900, revisionBump+950, 70)}, false, ask},
		"an earlier one that went on":      {[]snapshot.Range{store("c1", 1, revisionBump+900, 50), restored}, false, ask},
		"a pruned one beside another":      {[]snapshot.Range{first, store("c3", 1000, 2000, 70)}, false, ask},
		"a busy node and two clusters":     {[]snapshot.Range{store("b1", 1, 5000, 20), first, store("c3", 1, 20, 40)}, false, ask},
		"a later one lost its keys":        {[]snapshot.Range{first, store("b3", 1, 5000, 70)}, false, ask},
	} {
		chosen, err := chooseStore(test.stores, test.byTime, func(r snapshot.Range) (bool, error) { return r.Store[0] == 'c', nil })
		if err != nil && strings.Contains(err.Error(), "--store-id") {
			chosen.Store = ask
		}
		if chosen.Store != test.want {
			t.Errorf("%s: got %q, %v; want %q", name, chosen.Store, err, test.want)
		}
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
