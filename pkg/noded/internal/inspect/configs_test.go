package inspect

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestDeployerAsksOnlyAboutItsOwnConfigs(t *testing.T) {
	s := Server{Root: local.Root(t.TempDir())}
	require.NoError(t, os.MkdirAll(s.Root.Path("/var/lib/corebox/config"), 0o700))
	require.NoError(t, os.WriteFile(s.Root.Path("/var/lib/corebox/config/groups.json"), []byte(`{"web": {"digest": "a"}, "team": {"digest": "b"}}`), 0o600))
	for path, want := range map[string]layout.Role{
		"/v1/drift?group=web&group=db":   layout.Deployer,
		"/v1/drift?group=web&group=team": layout.Operator,
		"/v1/drift":                      layout.Operator,
		"/v1/secret-users":               layout.Operator,
		"/v1/logins":                     layout.Operator,
		"/v1/groups/web/preview":         layout.Deployer,
		"/v1/groups/web/reapply":         layout.Deployer,
		"/v1/groups/web/transfer":        layout.Operator,
		"/v1/groups/db/preview":          layout.Operator, // the node is not in that group
		"/v1/groups/team/preview":        layout.Operator,
	} {
		for role, want := range map[layout.Role]layout.Role{layout.Deployer: want, layout.Reader: layout.Operator} {
			holder := &x509.Certificate{Subject: pkix.Name{Organization: []string{string(role)}, OrganizationalUnit: []string{"web", "db"}}}
			assert.Equal(t, want, s.roleFor(httptest.NewRequest(http.MethodPost, path, nil), []*x509.Certificate{holder}), "%s as %s", path, role)
		}
	}
}
