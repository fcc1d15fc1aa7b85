package agent

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/cluster/service"
	"github.com/corebox-os/corebox/pkg/internal/app/egress"
	"github.com/corebox-os/corebox/pkg/internal/app/project"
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
	require.Equal(t, []egress.Port{
		{Address: netip.AddrPortFrom(node, 53), UDP: true}, {Address: netip.AddrPortFrom(node, 80)}, {Address: netip.AddrPortFrom(node, 28000)},
	}, ownPorts("shop", r, []service.Instance{
		at("shop-main-db", 28000, 5432, service.TCP),
		at("shop-main-db-53", 53, 53, service.UDP),
		at("shop-leaving", 80, 80, service.TCP),
		at("shop-production-main-db", 5432, 5432, service.TCP),
		at("shop-main-db-2", 5433, 5432, service.TCP),
	}))
}
