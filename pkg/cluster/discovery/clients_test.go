package discovery

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAGroupsServiceIsDrainedOnlyForClients(t *testing.T) {
	n := newNode(t)
	b := newBoxd(n)
	inGroup := func(c *container.Config, _ *container.HostConfig) { c.Labels[project.GroupLabel] = "shop" }
	n.putInstance("web", "n2", "10.77.0.2", 80)
	b.create("idle", 8101, inGroup, "name=web")
	b.create("told", 8102, inGroup, "name=web", "drain=1m")
	b.create("used", 8103, inGroup, "name=web")
	n.awaitServices("web:8101 web:8102 web:8103 web:80")
	conn, err := net.Dial("tcp", "127.0.0.1:8103")
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()

	socket := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", n.root.Path(drainer.Socket))
	}}}
	waits := map[string]bool{}
	for _, c := range b.engine.List() {
		response, err := socket.Post("http://noded"+drainer.StoppingPath+"?container="+c.Record().ID, "", nil)
		require.NoError(t, err)
		var wait drainer.Wait
		require.NoError(t, json.NewDecoder(response.Body).Decode(&wait))
		require.NoError(t, response.Body.Close())
		waits[c.Record().Name] = wait.Remaining > 0
	}
	require.Equal(t, map[string]bool{"idle": false, "told": true, "used": true}, waits)
}
