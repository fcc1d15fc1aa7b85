package gateway

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyADeployersCertificateNamesGroups(t *testing.T) {
	for role, want := range map[layout.Role][]string{layout.Deployer: {"shop"}, layout.Operator: nil, layout.Reader: nil} {
		leaf := &x509.Certificate{Subject: pkix.Name{Organization: []string{string(role)}, OrganizationalUnit: []string{"shop"}}}
		require.Equal(t, want, GroupsOf(leaf), role)
	}
}

func TestARouteWithUnknownSettingsIsRefused(t *testing.T) {
	routes := []project.Route{{Host: "shop.example.com", Upstream: `web {"unknown":1}`}}
	require.ErrorContains(t, CheckRoutes("shop", routes, nil, nil), "are invalid")
}
