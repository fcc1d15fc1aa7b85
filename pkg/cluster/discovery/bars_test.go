package discovery

import (
	"fmt"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestABarredServiceIsNeverRegistered(t *testing.T) {
	n := newNode(t)
	n.stop()
	b := newBoxd(n)
	for i, name := range []string{"db", "web"} {
		b.create(name, 8001+i, func(c *container.Config, _ *container.HostConfig) {
			c.Labels[project.GroupLabel], c.Labels["com.docker.compose.service"] = "shop", name
		}, "check=none")
	}
	n.write(project.AssignmentPath("shop"), `{"document": "v1", "services": [{"name": "db", "part": "a"}, {"name": "web", "part": "b"}]}`)
	n.put(layout.Bars+"n1", fmt.Sprintf(`{"shop": {"held": "v1", "stop": %q}}`, project.StopAllBut("v2", []string{"b"})))
	n.start()
	n.awaitServices("web:8002")

	lifted, err := n.store.Delete(t.Context(), layout.Bars+"n1")
	require.NoError(t, err)
	n.awaitServices("db:8001 web:8002")
	first := <-n.store.Watch(t.Context(), layout.Services+"db/", clientv3.WithPrefix(), clientv3.WithRev(1))
	require.NoError(t, first.Err())
	require.Greater(t, first.Events[0].Kv.ModRevision, lifted.Header.Revision)
}
