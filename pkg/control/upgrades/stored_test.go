package upgrades

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The files have every field. Add a directory for a later release, and change no file.
func golden(t *testing.T, name string) string {
	text, err := os.ReadFile("testdata/0.10.0/" + name + ".json")
	require.NoError(t, err)
	return strings.TrimSpace(string(text))
}

func stateOf(keys map[string]string) State {
	s := NewState()
	stored := keyspace.NewCopy(s.Bindings()...)
	for key, value := range keys {
		stored.Put(key, []byte(value), 1, false)
	}
	return s
}

func TestWhatIsStoredComesBackUnchanged(t *testing.T) {
	keys := map[string]string{
		"/corebox/cluster/upgrade/orders":           golden(t, "orders"),
		"/corebox/cluster/upgrade/rollouts/release": golden(t, "course"),
		"/corebox/cluster/upgrade/nodes/web":        golden(t, "record"),
	}
	s := stateOf(keys)
	written := map[string]string{}
	for _, w := range NewState().Changes(s) {
		written[string(w.KeyBytes())] = string(w.ValueBytes())
	}
	require.Equal(t, keys, written)
	require.Equal(t, "/corebox/cluster/upgrade/permits", layout.RebootPermits)
	require.Equal(t, golden(t, "permits"), string(PermitsKey.Put(s.Permits()).ValueBytes()))
	require.Contains(t, s.Status(Release).Summary, "halted by a failure on web; 2 is on 0 of 1 nodes; 1 upgrading (web)")
}

func TestOrdersKeepWhatALaterReleaseHasAdded(t *testing.T) {
	later := strings.NewReplacer(`"signer":"id"`, `"signer":"id","inOrder":1`, `"paused":true`, `"paused":true,"inOrders":2`).Replace(golden(t, "orders"))
	s := stateOf(map[string]string{layout.UpgradeOrders: later})
	next, err := s.After(Request{Verb: Resume}, operator, nodes, time.Now())
	require.NoError(t, err)
	require.Contains(t, string(OrdersKey.Put(next).ValueBytes()), `"inOrder":1`)
	require.Contains(t, string(OrdersKey.Put(next).ValueBytes()), `"inOrders":2`)
}
