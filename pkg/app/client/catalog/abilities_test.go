package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestANodeThatIsTooOldStopsEveryChange(t *testing.T) {
	const refusal = "cannot work with n2: it runs a release of corebox before 0.10.0, and must go by way of 0.10.0"
	f := newFleet(t, 0)
	f.addProxyNode("n1", project.BaseAbility)
	f.addProxyNode("n2", project.BaseAbility-1)
	require.ErrorContains(t, f.setProject(project.Service{Name: "web"}), refusal)
	require.ErrorContains(t, f.open().RequireUpdated("n2"), refusal)
	require.NoError(t, f.open().RequireUpdated("n1"))

	f.addProxyNode("n2", project.BaseAbility)
	require.NoError(t, f.setProject(project.Service{Name: "web"}))
}

func TestPrivatePortsNeedIPv4(t *testing.T) {
	private := project.Service{Name: "db", Claims: []string{"port 5432/tcp on 127.198.19.1"}}
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1","address":"fd00::1"}`)
	f.put(layout.Live+"n1", `{"compose":9}`)
	require.NoError(t, f.setProject(private), "no other node needs the port")
	f.put(layout.Nodes+"n2", `{"name":"n2","address":"10.0.0.2"}`)
	require.ErrorContains(t, f.setProject(private), "need IPv4")
	f.put(layout.Nodes+"n1", `{"name":"n1","address":"fd00::1","secondAddress":"10.0.0.1"}`)
	require.NoError(t, f.setProject(private))
}
