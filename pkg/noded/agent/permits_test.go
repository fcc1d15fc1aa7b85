package agent

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

func TestOnlyALoneNodeNeedsNoCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := kvtest.New().Dial("a")
		defer conn.Close()
		state := local.State{Node: registry.Node{Name: "a", Replica: true}}
		state.Replicas = map[string]netip.Addr{"a": {}}
		env := &Env{
			Root: local.Root(t.TempDir()), Name: "a", Store: conn.Client, state: newCell(state),
			observations: newCell(registry.Observations{}), findings: newCell(map[string]finding.Finding{}),
		}
		env.asker = newAsker(env)
		ask := func() string {
			w := httptest.NewRecorder()
			permitRoutes(env).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, drainer.AskPath+"?purpose=reboot", nil))
			return strings.TrimSpace(w.Body.String())
		}
		require.NoError(t, registry.Nodes.At("a").Set(t.Context(), env.Store, state.Node))
		require.Equal(t, "null", ask())

		require.NoError(t, registry.Nodes.At("b").Set(t.Context(), env.Store, registry.Node{Name: "b"}))
		require.Contains(t, ask(), "does not respond", "beside a watcher")
		conn.Cut()
		require.Equal(t, "null", ask(), "with its store down")
		state.Replicas["b"] = netip.Addr{}
		require.Contains(t, ask(), "does not respond", "beside another replica")

		fixture{Env: env, t: t}.write("/var/lib/corebox/config/undo.json", `[{"Path":"`+project.AssignmentPath("shop")+`"}]`)
		require.JSONEq(t, `{"reason":"for the deploy of shop","passes":true}`, ask())
	})
}
