package network

import (
	"net/netip"
	"testing"

	api "github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func memberAt(host byte, application, policy string) *member {
	return &member{
		plugs: map[string]*api.EndpointSettings{"net": {IPAddress: netip.AddrFrom4([4]byte{10, 9, 0, host})}},
		limit: limitOf("id", map[string]string{project.GroupLabel: application, egress.Label: policy}),
	}
}

func TestAnUnknownAddressGetsTheStrictestPolicyOfItsBridge(t *testing.T) {
	free, limited, confined := memberAt(2, "", ""), memberAt(3, "shop", egress.NoMetadata), memberAt(4, "copy", egress.Confined)
	only := func(m *member) confine.Client {
		return confine.Client{Bridge: "br", Address: m.addresses()[0], Policy: m.limit.policy}
	}
	rest := func(m *member) confine.Client { return confine.Client{Bridge: "br", Policy: m.limit.policy} }
	require.Empty(t, clientsOn("net", "br", false, []*member{free}))
	require.Empty(t, clientsOn("other", "br", false, []*member{confined}))
	require.Equal(t, []confine.Client{only(free), rest(limited)}, clientsOn("net", "br", false, []*member{limited, free}))
	require.Equal(t, []confine.Client{only(limited), only(free), rest(confined)}, clientsOn("net", "br", false, []*member{limited, confined, free}))
	require.Equal(t, []confine.Client{only(limited)}, clientsOn("net", "br", true, []*member{limited, free}), "the host's own bridge")
}

func TestAConfinedContainerGetsOnlyWhatItsApplicationHas(t *testing.T) {
	worker, db := memberAt(2, "copy", egress.Confined), memberAt(3, "copy", egress.NoMetadata)
	ports := confine.Ports{"copy": {{Address: netip.MustParseAddrPort("192.0.2.2:28000")}}, "other": {{Address: netip.MustParseAddrPort("192.0.2.2:5432")}}}
	members := []*member{worker, db, memberAt(4, "other", egress.Confined), memberAt(5, "", "")}
	want := confine.Policy{IsConfined: true, Addresses: append(worker.addresses(), db.addresses()...), Ports: ports["copy"]}
	require.Equal(t, want, policyOf(worker.limit, members, ports, nil))

	n := Networks{members: map[string]*member{"worker": worker, "db": db}, all: map[string]*api.Network{"net": {}}}
	require.True(t, n.describe("worker").Sealed, "its queries could carry data out")
	require.False(t, n.describe("db").Sealed)
}

func TestOnlyAChosenPortWithTheLabelIsASite(t *testing.T) {
	m := memberAt(2, "shop", "")
	m.limit.sitePorts = privateport.WithSite("8080", 80)
	publish := func(udp bool, host string, target uint16) {
		m.published = append(m.published, &published{forward: forward{udp, netip.MustParseAddrPort(host), netip.AddrPortFrom(m.addresses()[0], target)}})
	}
	publish(false, "127.198.19.1:62000", 80)
	publish(false, "127.198.19.1:62001", 5432)
	publish(true, "127.198.19.1:62002", 80)
	publish(false, "127.198.19.1:80", 80)
	publish(false, "0.0.0.0:62003", 80)
	require.Equal(t, []confine.Site{{Application: "shop", Port: 62000, Targets: []netip.AddrPort{netip.MustParseAddrPort("10.9.0.2:80")}}}, m.sites())
}
