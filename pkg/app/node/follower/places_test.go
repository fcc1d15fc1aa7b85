//go:build !client

package follower

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestATurnGetsTheDebtsAndPublishesOnlyWhatIsConfirmed(t *testing.T) {
	ctx, store := t.Context(), storetest.Start(t).Client()
	p := RecordSync{Root: t.TempDir(), Node: "n1", Store: store, Log: storetest.Quiet(), Lock: &sync.Mutex{}}
	l := projectdir.Local{Root: p.Root, Group: "shop"}
	put := func(key, value string) {
		_, err := store.Put(ctx, key, value)
		require.NoError(t, err)
	}
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	published := func() string {
		require.NoError(t, p.Sync(ctx))
		text, _ := keyspace.Key[[]byte](layout.Places+"n1").Get(ctx, store) // it may be missing
		return string(text)
	}
	put(layout.Owed+"shop", `{"db":{"loss":"x","places":[{"name":"data","state":"owed"}]}}`)
	assignment, err := json.Marshal(project.Assignment{Services: []project.Assigned{{Name: "db"}}})
	require.NoError(t, err)
	undo := filepath.Join(p.Root, "/var/lib/corebox/config/undo.json")

	_, err = p.Around(func(context.Context, Request) (Reply, error) {
		record, err := datarecord.ReadWithDebt(l, "db")
		require.True(t, record.Owes())
		write(undo, `[{"path":"`+project.AssignmentPath("shop")+`"}]`)
		write(filepath.Join(p.Root, project.AssignmentPath("shop")), string(assignment))
		write(l.Path("places.db"), `{"record":{"loss":"x","places":[{"name":"data","path":"/var/secret","state":"present"}]}}`)
		return Reply{}, err
	})(ctx, Request{Verb: Try})
	require.NoError(t, err)

	put(layout.Nodes+"n1", "{}")
	require.Empty(t, published(), "a revert may take the restore back")
	require.NoError(t, os.Remove(undo))
	const paid = `{"shop":{"db":{"loss":"x","places":[{"name":"data","state":"present"}]}}}`
	require.Equal(t, paid, published())

	write(l.Path("places.db"), "{")
	require.Equal(t, paid, published(), "a damaged file says nothing")

	_, err = store.Delete(ctx, layout.Owed+"shop")
	require.NoError(t, err)
	require.NoError(t, p.Sync(ctx))
	require.NoFileExists(t, filepath.Join(p.Root, datarecord.DebtsFile))
}
