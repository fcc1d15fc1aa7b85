package nodectl

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func TestTheOrderOfReboots(t *testing.T) {
	cluster := overview.Cluster{Store: overview.Store{Quorum: true, Leader: "b", Voters: 3, LiveVoters: 3}}
	for i, name := range []string{"a", "b", "c", "d", "e"} {
		n := overview.Node{Entry: registry.Entry{Node: registry.Node{Name: name}, Status: &registry.Status{}}, Health: overview.Healthy}
		if i < 3 {
			n.Store = overview.Voter
		} else {
			n.Labels = registry.Labels{"role": "web"}
		}
		cluster.Nodes = append(cluster.Nodes, n)
	}
	cluster.Nodes[4].Status = nil
	r := reboot{waits: true}
	names, down, err := r.plan(cluster, nil, nil, "a")
	require.NoError(t, err)
	require.Equal(t, []string{"c", "d", "b", "a"}, names)
	require.Equal(t, []string{"e"}, down)

	_, _, err = reboot{}.plan(cluster, nil, []string{"a", "b"}, "")
	require.ErrorContains(t, err, "--no-wait takes one node")

	for _, holder := range []string{"update", "shutdown"} {
		cluster.Nodes[2].DrainedBy = []string{holder}
		_, _, err = r.plan(cluster, nil, []string{"a"}, "")
		require.ErrorContains(t, err, "would lose its quorum without a")
	}
	cluster.Nodes[2].DrainedBy = nil

	// The store can spare a voter that it has lost already.
	cluster.Nodes[2].Status, cluster.Nodes[2].Health, cluster.Store.LiveVoters = nil, overview.Down, 2
	_, _, err = r.plan(cluster, nil, []string{"c"}, "")
	require.NoError(t, err)
	_, _, err = r.plan(cluster, nil, nil, "")
	require.ErrorContains(t, err, "would lose its quorum without a")
	web, err := rollout.ParseSelector("role=web")
	require.NoError(t, err)
	names, _, err = r.plan(cluster, web, nil, "")
	require.NoError(t, err)
	require.Equal(t, []string{"d"}, names)
}

func TestTheStatusOf200NodesFitsAScreen(t *testing.T) {
	members := make([]rollout.Member, 200)
	for i := range members {
		members[i] = rollout.Member{Node: fmt.Sprint("n", i), Standing: rollout.Current, Revision: 2}
		if i < 50 {
			members[i].Standing, members[i].Reason = rollout.Failed, fmt.Sprint("cause ", i)
		}
	}
	rows := memberRows(members, false)
	require.Len(t, rows, maxMemberRows)
	require.Equal(t, []string{"n50 n51 n52 n53 n54 and 145 more", "2", "current", ""}, rows[0])
	require.Equal(t, "36 more", rows[len(rows)-1][0])
	require.Len(t, memberRows(members, true), 200)
}
