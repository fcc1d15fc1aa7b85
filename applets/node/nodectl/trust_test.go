package nodectl

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func TestEveryWayToSelectAReplicaIsFound(t *testing.T) {
	nodes := []registry.Entry{
		{Node: registry.Node{Name: "watcher", MachineID: "aa", Labels: map[string]string{"role": "app"}}},
		{Node: registry.Node{Name: "replica", MachineID: "bb", Labels: map[string]string{"role": "db"}, Replica: true}},
	}
	for text, want := range map[string]string{
		"": "replica", "role=db": "replica", "role=app": "",
		"corebox.io/name=replica": "replica", "corebox.io/name=watcher": "", "corebox.io/name!=replica": "",
		"corebox.io/machine=bb": "replica", "corebox.io/role=manager": "replica", "corebox.io/role=worker": "",
	} {
		selector, err := rollout.ParseSelector(text)
		require.NoError(t, err)
		require.Equal(t, want, selectedReplica(rollout.Revision{Selector: selector}, nodes), text)
	}
}
