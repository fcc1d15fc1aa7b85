package inspect

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAClosedApplicationHasNoSessions(t *testing.T) {
	f := newFixture(t, "")
	shop, assignment := projectdir.Local{Root: string(f.root), Group: "shop"}, f.root.Path(project.AssignmentPath("shop"))
	for _, dir := range []string{shop.Path(), filepath.Dir(assignment)} {
		require.NoError(t, os.MkdirAll(dir, 0o755))
	}
	require.NoError(t, os.WriteFile(assignment, []byte(`{"services": [{"name": "web"}]}`), 0o600))
	require.NoError(t, entrance.Write(shop, entrance.Draining))
	for _, verb := range []string{"exec", "run", "cp", "cp-stopped", "salvage", "forward"} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, f.url+"/v1/sessions/shop/web/"+verb, nil)
		require.NoError(t, err)
		request.Header.Set("Upgrade", console.Protocol)
		response, err := (&http.Transport{TLSClientConfig: f.ClientTLS(f.operator())}).RoundTrip(request)
		require.NoError(t, err)
		require.Equal(t, http.StatusConflict, response.StatusCode, verb)
		reason, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Contains(t, string(reason), "shop is closed during its upgrade")
	}

	ctx, end := context.WithCancelCause(t.Context())
	endWhenClosed(ctx, shop, end)
	require.ErrorContains(t, context.Cause(ctx), "shop is closed")
}
