package ingress

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// shopOn returns the view of the proxy on n1.
func shopOn(node string) *view {
	v := &view{node: "n1", own: &OwnServices{}, keys: keys{
		nodes: map[string]registry.Node{
			"n1": {Name: "n1", Address: netip.MustParseAddr("192.0.2.1")},
			"n2": {Name: "n2", Address: netip.MustParseAddr("192.0.2.2")},
		},
		instances: map[string]service.Instance{},
	}}
	v.placeShop(node)
	return v
}

func (v *view) placeShop(node string) {
	r := rollout.Revision{
		Number: 1, Services: []project.Placement{{Name: "web", DataNode: project.DataNode{Node: node}}},
		Routes: []project.Route{{Host: "shop.test", Service: "web", Port: 80, Container: "shop-web-"}},
	}
	v.groups = map[string]rollout.Group{"shop": {Revisions: []rollout.Revision{r}}}
	v.rollouts = map[string]rollout.Rollout{"shop": {Target: r, Stable: r}}
}

func shopAt(node string, port uint16) service.Instance {
	return service.Instance{Service: "shop-web", Node: node, ID: "shop-web-1", Port: port, Target: 80, Protocol: service.TCP}
}

func (v *view) register(i service.Instance) { v.instances[i.Service+"/"+i.Node+"/"+i.ID] = i }

// rebooted returns what the proxy knows after a boot without the store.
func (v *view) rebooted(t *testing.T) *view {
	file := filepath.Join(t.TempDir(), copyFile)
	require.NoError(t, os.WriteFile(file, v.encodeCopy(), 0o600))
	after := &view{node: v.node, own: &OwnServices{}}
	after.readCopy(file)
	return after
}

func leadsTo(t *testing.T, v *view, want string) {
	t.Helper()
	require.Equal(t, []netip.AddrPort{netip.MustParseAddrPort(want)}, v.targets("shop.test"))
}

func TestTheProxyLearnsOfItsOwnNodesContainersLocally(t *testing.T) {
	v := shopOn("n1")
	v.register(shopAt("n1", 62000))
	leadsTo(t, v, "127.198.19.1:62000")
	v.own.Set(func() []service.Instance { return nil })
	leadsTo(t, v, nowhere().String())

	v = v.rebooted(t)
	v.own.Set(func() []service.Instance { return []service.Instance{shopAt("n1", 62001)} })
	leadsTo(t, v, "127.198.19.1:62001")
	require.Empty(t, v.nodesInDoubt())
}

func TestALastKnownContainerGetsRequestsOnlyWhileItsNodeIsSilent(t *testing.T) {
	v := shopOn("n2")
	v.register(shopAt("n2", 62000))
	v.remember()
	require.Empty(t, v.nodesInDoubt())
	clear(v.instances)
	leadsTo(t, v, nowhere().String())

	v = v.rebooted(t)
	v.silent = v.nodesInDoubt()
	leadsTo(t, v, "192.0.2.2:62000")
	v.placeShop("n1")
	leadsTo(t, v, nowhere().String())
}

func TestAnEphemeralPortIsNotRemembered(t *testing.T) {
	v := shopOn("n2")
	v.register(shopAt("n2", 62000))
	v.remember()
	v.register(shopAt("n2", 40000))
	require.Empty(t, v.rebooted(t).lastKnown)
}

func TestADamagedCopyIsNotUsed(t *testing.T) {
	for _, text := range []string{"", "{}", `{"groups": {}, "rollouts": {}, "nodes": 3}`} {
		file := filepath.Join(t.TempDir(), copyFile)
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		var v view
		v.readCopy(file)
		require.Empty(t, v.targets("shop.test"), text)
	}
}
