package firewall

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

// A wire is a veth pair in the network namespace of the test's thread. What is sent on it arrives on eth0.
type wire struct {
	t          *testing.T
	eth0, peer netlink.Link
	tables     *nftables.Conn
	socket     int
	sent       uint16
}

func newWire(t *testing.T) *wire {
	newThreadHost(t)
	for _, name := range []string{"all", "default"} { // the host's setting is inherited, and no sender has a route here
		require.NoError(t, os.WriteFile("/proc/sys/net/ipv4/conf/"+name+"/rp_filter", []byte("0"), 0o644))
	}
	w := &wire{t: t}
	require.NoError(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "peer"}))
	var err error
	for name, link := range map[string]*netlink.Link{"eth0": &w.eth0, "peer": &w.peer} {
		*link, err = netlink.LinkByName(name)
		require.NoError(t, err)
		require.NoError(t, netlink.LinkSetUp(*link))
	}
	for _, name := range []string{"eth0", "peer"} {
		w.await("the carrier of "+name, func() bool {
			link, err := netlink.LinkByName(name)
			require.NoError(t, err)
			return link.Attrs().OperState == netlink.OperUp
		})
	}
	w.await("the route for IPv6 multicasts", func() bool {
		filter := &netlink.Route{LinkIndex: w.eth0.Attrs().Index, Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_MULTICAST}
		routes, err := netlink.RouteListFiltered(netlink.FAMILY_V6, filter, netlink.RT_FILTER_OIF|netlink.RT_FILTER_TABLE|netlink.RT_FILTER_TYPE)
		require.NoError(t, err)
		return len(routes) > 0
	})
	w.tables, err = nftables.New(nftables.AsLasting())
	require.NoError(t, err)
	w.socket, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, unix.Close(w.socket))
		require.NoError(t, w.tables.CloseLasting())
	})
	return w
}

// await stays on the test's thread, which require.Eventually does not.
func (w *wire) await(what string, holds func() bool) {
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(time.Millisecond) {
		require.True(w.t, time.Now().Before(deadline), "waiting for %s", what)
	}
}

// frame takes "PROTOCOL [SOURCEPORT>]PORT SOURCE [DESTINATION]". By default it goes to all hosts, so eth0 needs no address.
func (w *wire) frame(packet string) []byte {
	words, be := strings.Fields(packet), binary.BigEndian
	protocol := map[string]byte{"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP, "esp": unix.IPPROTO_ESP, "icmp": unix.IPPROTO_ICMP, "icmpv6": unix.IPPROTO_ICMPV6, "igmp": unix.IPPROTO_IGMP}[words[0]]
	source := netip.MustParseAddr(words[2])
	destination := netip.AddrFrom4([4]byte{255, 255, 255, 255})
	if len(words) > 3 {
		destination = netip.MustParseAddr(words[3])
	} else if source.Is6() {
		destination = netip.IPv6LinkLocalAllNodes()
	}
	w.sent++
	ports := words[1]
	if !strings.Contains(ports, ">") {
		ports = fmt.Sprint(40000+w.sent, ">", ports)
	}
	var sourcePort, port uint16
	_, err := fmt.Sscanf(ports, "%d>%d", &sourcePort, &port)
	require.NoError(w.t, err)
	const length = 20
	payload := make([]byte, length)
	be.PutUint16(payload, sourcePort)
	be.PutUint16(payload[2:], port)
	be.PutUint16(payload[4:], 0xfe80) // an IPv4 packet that is read as IPv6 has a link-local destination
	ethernet := slices.Concat([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, w.peer.Attrs().HardwareAddr)
	if source.Is6() {
		header := []byte{0x60, 0, 0, 0, 0, length, protocol, 64}
		return slices.Concat(be.AppendUint16(ethernet, unix.ETH_P_IPV6), header, source.AsSlice(), destination.AsSlice(), payload)
	}
	header := slices.Concat([]byte{0x45, 0, 0, 20 + length, 0, 0, 0, 0, 64, protocol, 0, 0}, source.AsSlice(), destination.AsSlice())
	var sum uint32
	for word := range slices.Chunk(header, 2) {
		sum += uint32(be.Uint16(word))
	}
	be.PutUint16(header[10:], ^uint16(sum+sum>>16))
	return slices.Concat(be.AppendUint16(ethernet, unix.ETH_P_IP), header, payload)
}

// counters returns, by comment, the packets that each of the kernel's rules has counted.
func (w *wire) counters() map[string][]uint64 {
	all, err := w.tables.GetRules(&nftables.Table{Name: tableName, Family: nftables.TableFamilyINet}, &nftables.Chain{Name: rulesChain})
	require.NoError(w.t, err)
	counters := map[string][]uint64{}
	for _, rule := range all {
		comment, _ := userdata.GetString(rule.UserData, userdata.TypeComment)
		counters[comment] = append(counters[comment], rule.Exprs[len(rule.Exprs)-2].(*expr.Counter).Packets)
		if comment == ruleComment(0) {
			require.Equal(w.t, expr.VerdictAccept, rule.Exprs[len(rule.Exprs)-1].(*expr.Verdict).Kind)
		}
	}
	return counters
}

// admits waits until the first rule or the final drop has counted a packet.
func (w *wire) admits(packet string) bool {
	before := w.counters()
	require.NoError(w.t, unix.Sendto(w.socket, w.frame(packet), 0, &unix.SockaddrLinklayer{Ifindex: w.peer.Attrs().Index}))
	counted := func(comment string) bool { return !slices.Equal(w.counters()[comment], before[comment]) }
	w.await(packet, func() bool { return counted(ruleComment(0)) || counted(droppedComment) })
	return counted(ruleComment(0))
}

func TestWhichPacketsARuleAdmits(t *testing.T) {
	w := newWire(t)
	load := func(text string) {
		list, problems := rules.Parse("firewall.conf", text)
		require.Empty(t, problems)
		require.NoError(t, writeTable(list, membership{ports: []uint16{2379}, members: webNodes(7)}))
	}
	const v4, v6, web = " 192.0.2.1", " 2001:db8::1", " 192.0.2.7"
	for rule, packets := range map[string]map[string]bool{
		"allow tcp 22":                    {"tcp 22" + v4: true, "tcp 22" + v6: true, "udp 22" + v4: false, "tcp 23" + v4: false},
		"allow udp 80-81":                 {"udp 81" + v4: true, "udp 82" + v4: false},
		"allow tcp,udp 80,443":            {"udp 443" + v4: true, "tcp 80" + v6: true, "tcp 81" + v4: false},
		"allow esp":                       {"esp 0" + v4: true, "udp 1" + v4: false},
		"allow cluster from 192.0.2.0/24": {"tcp 2379" + v4: true, "udp 2379" + v4: false, "tcp 22" + v4: false, "tcp 2379 198.51.100.1": false},
		"allow all from 2001:db8::/32":    {"udp 1" + v6: true, "udp 1 fd00::1": false, "udp 1" + v4: false},
		"allow all from role=web":         {"udp 1" + web: true, "udp 1" + v4: false},
		"allow all from containers":       {"udp 1" + v4: false},
		"allow all on eth0":               {"udp 1" + v4: true},
		"allow all on eth1":               {"udp 1" + v4: false},
	} {
		load(rule)
		for packet, want := range packets {
			require.Equal(t, want, w.admits(packet), "%s: %s", rule, packet)
		}
	}

	require.NoError(t, netlink.LinkSetGroup(w.eth0, hostnet.ContainerGroup))
	load("allow all from containers")
	require.True(t, w.admits("udp 1"+v4))
	load("allow all from 198.51.100.0/24")
	require.False(t, w.admits("udp 1"+v4))
	require.Len(t, w.counters()[ruleComment(0)], 1, "a family without networks needs no rule")
}
