package overview

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// healthy returns three voters, of which the first leads, and a watcher.
func healthy() facts {
	f := facts{quorum: true, leader: 1, orders: map[string]registry.DrainOrder{}, lastSeen: map[string]time.Time{}}
	for i := range byte(4) {
		n := registry.Node{Name: fmt.Sprint("n", i+1), Address: netip.AddrFrom4([4]byte{10, 0, 0, i + 1}), Replica: i < 3, Joined: time.Unix(1, 0)}
		f.entries = append(f.entries, registry.Entry{Node: n, Status: publishing()})
		if n.Replica {
			f.members = append(f.members, &pb.Member{ID: uint64(i + 1), Name: n.Name, PeerURLs: []string{"https://" + n.Address.String() + ":2380"}})
		}
	}
	return f
}

func TestCluster(t *testing.T) {
	blame := func(f *facts, by int, address string) {
		f.entries[by].Status.Unreachable = []registry.Unreachable{{Node: "n2", Address: netip.MustParseAddr(address)}}
	}
	order := func(f *facts, joined int64) { f.orders["n4"] = registry.DrainOrder{Joined: time.Unix(joined, 0)} }
	nospace := (&pb.AlarmMember{MemberID: 2, Alarm: pb.AlarmType_NOSPACE}).String()
	const allWell = "healthy healthy healthy healthy; n1 leads, 3 of 3"
	for name, test := range map[string]struct {
		change func(*facts)
		want   string
	}{
		"healthy":   {func(*facts) {}, allWell},
		"no quorum": {func(f *facts) { f.quorum = false }, "unknown unknown unknown unknown;  leads, 0 of 3"},
		"down":      {func(f *facts) { f.entries[2].Status = nil }, "healthy healthy down healthy; n1 leads, 2 of 3"},
		"its kvd is down": {func(f *facts) { f.entries[1].Status = publishing(finding.New("replica", "not ready")) },
			"healthy unhealthy healthy healthy; n1 leads, 2 of 3"},
		"it was just demoted":                   {func(f *facts) { f.entries[3].Status = publishing(finding.New("replica", "not ready")) }, allWell},
		"an alarm that no replica could report": {func(f *facts) { f.errors = []string{nospace} }, "unhealthy unhealthy unhealthy healthy; n1 leads, 3 of 3"},
		"unreachable":                           {func(f *facts) { blame(f, 0, "10.0.0.2") }, "healthy unhealthy healthy healthy; n1 leads, 3 of 3"},
		"unreachable at a former address":       {func(f *facts) { blame(f, 0, "10.0.0.9") }, allWell},
		"blamed by a watcher":                   {func(f *facts) { blame(f, 3, "10.0.0.2") }, allWell},
		"ordered to drain":                      {func(f *facts) { order(f, 1) }, "healthy healthy healthy healthy,draining; n1 leads, 3 of 3"},
		"an earlier node was":                   {func(f *facts) { order(f, 0) }, allWell},
		"drained while down":                    {func(f *facts) { order(f, 1); f.entries[3].Status = nil }, "healthy healthy healthy down,drained; n1 leads, 3 of 3"},
		"drained for an update": {func(f *facts) { f.entries[3].Status.Drain = registry.Drain{By: []string{"update"}, Done: true} },
			"healthy healthy healthy healthy,drained; n1 leads, 3 of 3"},
	} {
		f := healthy()
		test.change(&f)
		c := f.cluster()
		var states []string
		for _, n := range c.Nodes {
			states = append(states, strings.TrimSuffix(string(n.Health)+","+n.Drain, ","))
		}
		if got := fmt.Sprintf("%s; %s leads, %d of %d", strings.Join(states, " "), c.Store.Leader, c.Store.LiveVoters, c.Store.Voters); got != test.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, test.want)
		}
	}
}

func TestAnAlarmIsListedOnce(t *testing.T) {
	f := healthy()
	f.errors = []string{"memberID:1 alarm:CORRUPT ", "memberID:2  alarm:CORRUPT", "etcdserver: no leader", "backup: alarm:clock", "the disk is nearly full"}
	problems := StoreProblems(f.errors)
	if got := slices.Sorted(maps.Keys(problems)); !slices.Equal(got, []string{"store alarm CORRUPT", "store backup", "store error"}) {
		t.Errorf("the topics are %q", got)
	}
	f.entries[0].Status.Problems = []string{"store alarm CORRUPT: " + problems["store alarm CORRUPT"]}
	if got := f.cluster().Nodes[0].Status.Problems; len(got) != 1 {
		t.Errorf("the problems are %q", got)
	}
}
