package runs

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// emptyStore has no record of any run.
type emptyStore struct{ clientv3.KV }

func (emptyStore) Get(context.Context, string, ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return &clientv3.GetResponse{Header: &pb.ResponseHeader{}}, nil
}

func TestAStoppedServiceHasNoTimerToMiss(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	write := func(file string, content []byte) {
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, content, 0o600))
	}
	assign := func(definitionID string, s project.Service) {
		text, err := json.Marshal(s)
		require.NoError(t, err)
		write(l.DefinitionPath(definitionID), project.Pack(text))
		write(filepath.Join(l.Root, project.AssignmentPath(l.Group)), []byte(`{"services": [{"name": "db", "part": "`+definitionID+`"}]}`))
	}
	db := project.Service{Name: "db", DeclaredTasks: project.Tasks{Backup: &project.Backup{Schedule: "daily"}}}
	m := Monitor{Root: l.Root, Store: emptyStore{}}

	assign("running", db)
	require.Empty(t, m.Findings(t.Context(), at(1, 0)))
	require.Len(t, m.Findings(t.Context(), at(2, 0)), 1, "its timer has not run")

	assign("stopped", db.Stop())
	require.Empty(t, m.Findings(t.Context(), at(3, 0)))
	require.Empty(t, m.Findings(t.Context(), at(4, 0)))

	assign("running", db)
	require.Empty(t, m.Findings(t.Context(), at(5, 0)), "its timer gets time to start")
}
