package inspect

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestADeployerAsksOnlyAboutItsGroupsWhereTheyRun(t *testing.T) {
	s := Server{Root: local.Root(t.TempDir())}
	for _, group := range []string{"shop", "other"} {
		file := s.Root.Path(project.AssignmentPath(group))
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, nil, 0o600))
	}
	needs := func(role layout.Role, path string) layout.Role {
		leaf := &x509.Certificate{Subject: pkix.Name{Organization: []string{string(role)}, OrganizationalUnit: []string{"shop", "elsewhere"}}}
		return s.roleFor(httptest.NewRequest(http.MethodPost, path, nil), []*x509.Certificate{leaf})
	}
	for _, path := range []string{"/v1/groups/shop/foresee", "/v1/groups/shop/repair", "/v1/groups/elsewhere/visits"} {
		require.Equal(t, layout.Deployer, needs(layout.Deployer, path), path)
		require.Equal(t, layout.Operator, needs(layout.Node, path), path)
	}
	for _, path := range []string{"/v1/groups/other/repair", "/v1/groups/elsewhere/foresee", "/v1/groups/shop/../../reboot", "/v1/groups/shop/", "/v1/restart", "/v1/logs", "/v1/groups/blog/visits"} {
		require.Equal(t, layout.Operator, needs(layout.Deployer, path), path)
	}
	require.Equal(t, layout.Operator, s.roleFor(httptest.NewRequest(http.MethodPost, "/v1/groups/shop/repair", nil), nil), "no certificate")
}
