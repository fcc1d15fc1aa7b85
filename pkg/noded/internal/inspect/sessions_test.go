package inspect

import (
	"crypto/tls"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// admitted reports whether a request has got as far as the search for its service, which the fixture lacks.
func (f *fixture) admitted(as *tls.Certificate, path string) bool {
	f.t.Helper()
	request, err := http.NewRequestWithContext(f.t.Context(), http.MethodPost, f.url+path, nil)
	require.NoError(f.t, err)
	request.Header.Set("Upgrade", console.Protocol)
	response, err := (&http.Transport{TLSClientConfig: f.ClientTLS(as)}).RoundTrip(request)
	require.NoError(f.t, err)
	require.NoError(f.t, response.Body.Close())
	return response.StatusCode == http.StatusMisdirectedRequest
}

func TestWhoMayOpenASession(t *testing.T) {
	f := newFixture(t, "")
	const granted = layout.Deployer + "+" + layout.Exec
	for _, verb := range []string{"exec", "run", "cp", "cp-stopped", "salvage", "forward"} {
		path := "/v1/sessions/shop/web/" + verb
		for name, c := range f.Callers(layout.Operator) {
			require.Equal(t, c.Allowed, f.admitted(c.Certificate, path), name)
		}
		require.True(t, f.admitted(f.IssueForGroups(granted, "blog,shop"), path))
		require.False(t, f.admitted(f.IssueForGroups(layout.Deployer, "shop"), path), "a deployer without the grant")
		require.False(t, f.admitted(f.IssueForGroups(granted, "blog,shop2"), path), "a deployer of other groups")
		require.False(t, f.admitted(f.IssueForGroups(layout.Exec, "shop"), path), "no deployer")
	}
	blog := f.IssueForGroups(granted, "blog")
	for _, path := range []string{"/v1/sessions/blog/../shop/web/exec", "/v1/sessions/blog%2F..%2Fshop/web/exec", "/v1/sessions/blog/%2E%2E/shop/web/run"} {
		require.False(t, f.admitted(blog, path), path)
	}
	require.Contains(t, f.get(blog, "/v1/logs"), "403 permission denied")
	require.NotContains(t, f.get(blog, "/v1/sessions/blog/../../containers"), "200")
}
