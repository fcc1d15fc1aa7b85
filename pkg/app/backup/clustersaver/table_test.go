//go:build !client

package clustersaver

import (
	"context"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// rowsRead notes the row of each key that is asked for.
type rowsRead struct {
	clientv3.KV
	rows map[string]bool
}

func (r rowsRead) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	r.rows[layout.RowOf(key).Key] = true
	return r.KV.Get(ctx, key, options...)
}

func (r rowsRead) Txn(ctx context.Context) clientv3.Txn { return txnRead{r.KV.Txn(ctx), r.rows} }

type txnRead struct {
	clientv3.Txn
	rows map[string]bool
}

func (t txnRead) If(conditions ...clientv3.Cmp) clientv3.Txn {
	return txnRead{t.Txn.If(conditions...), t.rows}
}

func (t txnRead) Then(ops ...clientv3.Op) clientv3.Txn {
	for _, op := range ops {
		t.rows[layout.RowOf(string(op.KeyBytes())).Key] = true
	}
	return t.Txn.Then(ops...)
}

func TestTheExportReadsTheRowsThatAreSaved(t *testing.T) {
	f := newFixture(t)
	f.deploy("shop")
	v, err := look(t.Context(), f.Store)
	require.NoError(t, err)
	read := map[string]bool{layout.Backups: true, layout.Recovery: true} // the saver takes these from its view
	f.Store.KV = rowsRead{f.Store.KV, read}
	e := export{store: f.Store, revision: v.Loaded, blobs: blobstore.Store{Root: f.Root}}
	require.NoError(t, e.run(t.Context()))
	require.True(t, read[layout.Follow])
	delete(read, "") // the owner's own entries
	read[layout.FollowSettings], read[layout.FollowState] = true, true
	delete(read, layout.Follow)    // which is read for those two
	delete(read, layout.FormatKey) // which is only checked

	var saved []string
	for _, row := range layout.Table() {
		if row.Saving != layout.NotSaved {
			saved = append(saved, row.Key)
		}
	}
	require.ElementsMatch(t, saved, slices.Collect(maps.Keys(read)))
}
