package apps

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhatNeedsASecret(t *testing.T) {
	on := func(node string, s project.Service) plan.Service {
		return plan.Service{Service: s, Nodes: []string{node}}
	}
	shop := plan.State{Name: "shop", Services: []plan.Service{
		on("n1", project.Service{Name: "db", Secrets: map[string]string{"key": "password"}}),
		on("n2", project.Service{Name: "web", RegistryAuth: "login"}),
	}}
	shop.Revision.Routes = []project.Route{{Host: "shop.test", Certificate: "tls"}, {Host: "www.shop.test"}}
	all := []plan.State{shop, {Name: project.ProxyGroup, Services: []plan.Service{on("n3", project.Service{Name: "proxy"})}}}
	for secret, want := range map[string][]SecretUser{
		"password": {{Name: "shop/db", Nodes: []string{"n1"}}},
		"login":    {{Name: "shop/web", Nodes: []string{"n2"}}},
		"tls":      {{Name: "https://shop.test", Nodes: []string{"n3"}}},
		"key":      nil,
	} {
		require.Equal(t, want, secretUsers(all, secret), secret)
	}
}
