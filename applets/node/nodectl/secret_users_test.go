package nodectl

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func TestASecretStaysWhereItIsNeeded(t *testing.T) {
	var nodes []registry.Entry
	for _, role := range []string{"db", "web"} {
		labels := registry.Labels{"role": role}
		nodes = append(nodes, registry.Entry{Node: registry.Node{Name: role + "1", Labels: labels, Granted: labels}})
	}
	spec := func(text string) secret.Spec {
		selector, err := rollout.ParseSelector(text)
		require.NoError(t, err)
		return secret.Spec{Name: "password", Selector: selector}
	}
	users := []apps.SecretUser{{Name: "shop/db", Nodes: []string{"db1"}}}
	require.ErrorContains(t, refuseSelector(spec("role"), spec("role=web"), nodes, users), "from db1: it is needed there by shop/db")
	require.NoError(t, refuseSelector(spec("role"), spec("role=db"), nodes, users))
	require.NoError(t, refuseSelector(spec("role=web"), spec("role=web"), nodes, users), "it has never had it")
	require.ErrorContains(t, refuseDeletion("password", users), "needed by shop/db; first deploy without it")
	require.ErrorContains(t, refuseDeletion("token", []apps.SecretUser{{Name: "a login", Remedy: "log out"}}), "a login; first log out, or add --force")
	require.NoError(t, refuseDeletion("password", nil))
}
