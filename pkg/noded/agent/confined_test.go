package agent

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func TestAConfinedApplicationGetsOnlyItsOwnPorts(t *testing.T) {
	node := netip.MustParseAddr("192.0.2.1")
	at := func(name string, port, target uint16, protocol service.Protocol) service.Instance {
		return service.Instance{Service: name, Addresses: []netip.Addr{node}, Port: port, Target: target, Protocol: protocol}
	}
	r := rollout.Rollout{
		Target: rollout.Revision{Services: []project.Placement{{Name: "main_db"}}},
		Stable: rollout.Revision{Services: []project.Placement{{Name: "leaving"}}},
	}
	require.Equal(t, []confine.Port{
		{Address: netip.AddrPortFrom(node, 53), UDP: true}, {Address: netip.AddrPortFrom(node, 80)}, {Address: netip.AddrPortFrom(node, 28000)},
	}, ownPorts("shop", r, []service.Instance{
		at("shop-main-db", 28000, 5432, service.TCP),
		at("shop-main-db-53", 53, 53, service.UDP),
		at("shop-leaving", 80, 80, service.TCP),
		at("shop-production-main-db", 5432, 5432, service.TCP),
		at("shop-main-db-2", 5433, 5432, service.TCP),
	}))
}

func TestThePortsOfAnApplicationAreFollowedWhileItIsConfined(t *testing.T) {
	f := newFixture(t, local.State{})
	f.Store = storetest.Start(t).Client()
	root := string(f.Root)
	revision := rollout.Revision{Services: []project.Placement{{Name: "db"}}}
	get(f.Store.Put(t.Context(), layout.GroupRollouts+"copy", string(get(json.Marshal(rollout.Rollout{Target: revision})))))
	awaitPort := func(port uint16) {
		i := service.Instance{Service: "copy-db", Node: "n2", ID: "db", Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.2")}, Port: port, Protocol: service.TCP}
		get(f.Store.Put(t.Context(), i.Key(), i.Encode()))
		isStored := func() bool {
			return slices.Equal(confine.ReadPorts(root)["copy"], []confine.Port{{Address: i.Endpoint()}})
		}
		require.Eventually(t, isStored, 10*time.Second, 10*time.Millisecond)
	}
	turn := func(c *confinedPorts, limit string, port uint16) {
		request := follower.Request{Verb: follower.Try}
		request.Trial.Documents = []provision.GroupDocument{{Group: "copy", Text: project.Manifest{Compose: project.Format}.Encode()}}
		get(c.around(func(context.Context, follower.Request) (follower.Reply, error) {
			awaitPort(port) // BEFORE the node has the service
			part := `{"name":"worker","definition":{"labels":{"` + egress.Label + `":"` + limit + `"}}}`
			f.must(projectdir.Local{Root: root, Group: "copy"}.StoreDefinition("part", project.Pack([]byte(part)), nil))
			f.write(project.AssignmentPath("copy"), `{"services":[{"name":"worker","part":"part"}]}`)
			return follower.Reply{}, nil
		})(t.Context(), request))
	}

	c := followConfined(t.Context(), f.Env)
	turn(c, egress.Confined, 5432)
	awaitPort(5433)
	c.stop()

	c = followConfined(t.Context(), f.Env)
	defer c.stop()
	require.NotEmpty(t, confine.ReadPorts(root), "they last for a restart")
	awaitPort(5434)
	turn(c, egress.NoMetadata, 5435)
	require.Empty(t, confine.ReadPorts(root))
}
