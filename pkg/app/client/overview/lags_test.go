package overview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func TestWhyANodeLacksTheRelease(t *testing.T) {
	for want, status := range map[string]*registry.Status{
		"it is down":                                                nil,
		"it is pinned to 9":                                         {Update: "unconfigured", Pin: "9"},
		"it is installing 10":                                       {Update: "downloading:10", Pin: "10"},
		"it waits for the reboot lock":                              {Update: "waiting:10", UpdateWait: "it waits for the reboot lock"},
		"its update waits; see 'updatectl status' on it":            {Update: "waiting:10"},
		"its update has failed; see 'updatectl status' on it":       {Update: "failed"},
		"that release has failed on it":                             {Update: "idle", Findings: []finding.Finding{{Kind: "update to 10"}}},
		"its updater does not run":                                  {},
		"it follows no repository, and waits for 'nodectl upgrade'": {Update: "unconfigured"},
	} {
		nodes := Cluster{Nodes: []Node{{Entry: registry.Entry{Status: status}, Version: "9"}, {Version: "10"}, {}}}.WithLags(nil)
		require.Equal(t, []Lag{{Lacks: "10", Reason: want}}, nodes[0].Behind)
		require.Empty(t, nodes[1].Behind)
		require.Empty(t, nodes[2].Behind, "its version is not known")
	}
	alone := Cluster{Nodes: []Node{{Entry: registry.Entry{Status: &registry.Status{Update: "waiting:10"}}, Version: "9"}}}
	require.Len(t, alone.WithLags(nil)[0].Behind, 1)
}

func TestWhyANodeLacksARevision(t *testing.T) {
	g := rollout.Status{Name: "web", OnPause: true, Rollout: rollout.Rollout{Target: rollout.Revision{Number: 4}, Phase: rollout.Rolling}}
	for standing, want := range map[rollout.Standing]string{rollout.Offline: "it is down", rollout.HeldBack: "an operator holds it back", rollout.Waiting: "the rollout is paused"} {
		g.Members = []rollout.Member{{Standing: standing}, {Standing: rollout.Current}}
		behind := Cluster{Nodes: []Node{{}}}.WithLags([]rollout.Status{g})[0].Behind
		require.Len(t, behind, 1)
		require.Equal(t, "behind revision 4 of web: "+want, behind[0].String())
	}
}

func TestANodeThatIsDownKeepsItsLastVersion(t *testing.T) {
	went := time.Now()
	f := facts{
		quorum:       true,
		entries:      []registry.Entry{{Node: registry.Node{Name: "a"}}, {Node: registry.Node{Name: "up since"}}},
		lastSeen:     map[string]time.Time{"a": went, "up since": went.Add(time.Hour)},
		lastVersions: map[string]registry.LastVersion{"a": {Version: "9", Seen: went}, "up since": {Version: "9", Seen: went}},
	}
	nodes := f.cluster().Nodes
	require.Equal(t, []string{"9", ""}, []string{nodes[0].Version, nodes[1].Version})
}
