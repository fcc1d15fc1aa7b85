//go:build full

package netplan

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/testbed"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const (
	cards = `for n in 0 1; do ip link add eth$n address 52:54:00:00:00:0$n up type veth peer name switch$n; ip link set switch$n up; done` + "\n"
	// The hoster's DHCP server gives these two leases, and a gateway with each.
	leased0 = "ip address add 192.0.2.5/24 dev eth0 valid_lft 600 preferred_lft 600\n"
	leased1 = "ip address add 10.1.0.5/24 dev eth1 valid_lft 600 preferred_lft 600\n"
	static0 = "ip address add 192.0.2.5/24 dev eth0\nip route add default via 192.0.2.1\n"
)

// A part of a layout is a script, with what the description has to name because a node cannot have it.
type part struct{ script, leases, lacks string }

// choices has the alternatives for each part of a layout.
func choices() [][]part {
	return [][]part{
		{
			{script: static0},
			{script: static0 + "ip route prepend 192.0.2.0/24 via 192.0.2.1"},
			{script: static0 + "ip route append 192.0.2.0/24 via 192.0.2.1"},
			{script: "ip address add 192.0.2.5/24 dev eth0 metric 100; ip route add default via 192.0.2.1; ip route add 192.0.2.0/24 via 192.0.2.1 metric 50"},
			{script: "ip address add 192.0.2.5/32 dev eth0; ip route add default via 192.0.2.1 dev eth0 onlink"},
			{script: "ip address add 192.0.2.5 peer 192.0.2.1 dev eth0; ip route add default via 192.0.2.1"},
			{script: "ip address add 192.0.2.5/24 dev eth0; ip -4 route add default via inet6 fe80::1 dev eth0"},
			{script: "ip address add 192.0.2.5/24 dev eth0 noprefixroute; ip route add default via 192.0.2.1 dev eth0 onlink"},
			{script: "ip address add 192.0.2.5/24 dev eth0 noprefixroute; ip route add 192.0.2.1 dev eth0; ip route add default via 192.0.2.1"},
			{script: leased0 + "ip route add default via 192.0.2.1 proto dhcp src 192.0.2.5 metric 100"},
			{script: leased0 + "ip route add default via 192.0.2.1 proto dhcp src 192.0.2.5 metric 100; ip route add default via 192.0.2.9"},
			{script: leased0 + "ip route add default via 192.0.2.1 proto dhcp src 192.0.2.5; ip route prepend default via 192.0.2.9"},
			{script: leased0 + "ip route add default via 192.0.2.9"},
			{script: leased0 + "ip route add default via 192.0.2.1 src 192.0.2.5; ip route prepend 192.0.2.0/24 via 192.0.2.1 src 192.0.2.5"},
			{script: leased0 + "ip route add default via 192.0.2.1", leases: "option routers 192.0.2.1;"},
			{script: leased0 + "ip route add default via 192.0.2.9", leases: "option routers 192.0.2.1;"},
		},
		{{}, {script: "ip address add 198.51.100.77/32 dev eth0"}},
		{
			{},
			{script: "ip address add 2001:db8::5/64 dev eth0 nodad; ip route add default via fe80::1 dev eth0"},
			{script: "ip address add 2001:db8::5/64 dev eth0 nodad; ip route add 2001:db8::/64 via fe80::1 dev eth0 metric 100"},
			{script: "ip address add 2001:db8::9c1d:77aa:1:2/64 dev eth0 nodad valid_lft 600 preferred_lft 600"},
			{script: "ip address add 2001:db8::9c1d:77aa:1:2/64 dev eth0 nodad noprefixroute valid_lft 600 preferred_lft 600; ip route add default via fe80::1 dev eth0"},
			{"ip address add 2001:db8::5/64 dev eth0 nodad; ip route add 2001:db8:7::/48 from 2001:db8:9::/64 via fe80::9 dev eth0", "", "packets from 2001:db8:9::/64"},
		},
		{
			{},
			{script: leased1},
			{script: leased1 + "ip route add 10.2.0.0/16 via 10.1.0.1"},
			{script: leased1 + "ip route add 10.1.0.1 dev eth1 proto dhcp metric 0"},
			{script: leased1 + "ip route add default via 10.1.0.1 proto dhcp metric 2000"},
			{script: "ip address add 10.1.0.5/24 dev eth1; ip route add default via 10.1.0.1 table 7; ip rule add to 10.2.0.0/16 table 7 priority 70"},
			{script: "ip address add 10.1.0.5/24 dev eth1; ip route add default via 10.1.0.1 table 7; ip rule add to 10.2.0.0/16 table 7 priority 0"},
			{"ip rule add table 7 priority 40000", "", "routing rule 40000"},
			{script: "ip address add 10.1.0.5/24 dev eth1; ip address add 169.254.7.2/30 dev eth1; ip route add 10.2.0.0/16 via 169.254.7.1"},
			{"ip address add 10.1.0.5/24 dev eth1; ip route add 10.2.0.0/16 tos 0x10 via 10.1.0.1", "", "type of service 0x10"},
			{"ip address add 10.1.0.5/24 dev eth1; ip route add default via 10.1.0.1 table 7; ip rule add fwmark 5 table 7 priority 70", "", "routing rule 70"},
			{"ip address add 10.1.0.5/24 dev eth1; ip route add 10.4.0.0/16 nexthop via 10.1.0.1 nexthop via 10.1.0.2", "", "10.4.0.0/16 over 2 gateways"},
		},
		{{}, {script: "ip route add unreachable 10.3.0.0/16"}, {"ip route add local 10.5.0.1 dev lo", "", "10.5.0.1/32"}},
		{
			{},
			{"ip link add wg0 up type veth; ip address add 10.8.0.1/24 dev wg0; ip route add 10.9.0.0/16 dev wg0", "", "wg0 with 10.8.0.1/24, the route to 10.9.0.0/16"},
			{"ip address add 203.0.113.99/32 dev lo; ip route add 10.6.0.0/16 dev eth0 src 203.0.113.99", "", "lo with 203.0.113.99/32"},
		},
	}
}

// oracle prints the addresses of the cards, and which way the kernel sends packets to some places.
const oracle = `for card in eth0 eth1; do ip -o address show dev $card | grep -v fe80: | awk '{ print $2, $4 }' | cut -d/ -f1 | sort; done
for to in 203.0.113.1 192.0.2.1 192.0.2.20 10.1.0.20 10.2.0.1 10.3.0.1 2001:db8::20 2001:db8:1::1; do
	echo $to $(ip route get $to 2>&1 | grep -oE '(via( inet6)?|dev) [^ ]+|RTNETLINK.*')
done`

// node runs networkd on the files in $0, and the hoster's DHCP server in another namespace. A read-only /sys
// tells networkd that there is no udev to wait for.
const node = `mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /run
install -d -o systemd-network -g systemd-network /run/systemd/netif
chmod 755 "$0"; mount --bind "$0" /etc/systemd/network
ip netns add hoster
for n in 0 1; do ip link set switch$n netns hoster up; done
ip -n hoster address add 192.0.2.1/24 dev switch0
ip -n hoster address add 10.1.0.1/24 dev switch1
ip netns exec hoster dnsmasq -d -C /dev/null -p0 --no-ping -l /run/leases --dhcp-range=192.0.2.5,192.0.2.5 --dhcp-range=10.1.0.5,10.1.0.5 2>/run/log &
until grep -qs 'IP range' /run/log; do sleep 0.05; done
/lib/systemd/systemd-networkd`

// TestGeneratedNetworks takes each layout from one kernel through networkd to another, and asks both where
// packets go. The first seeds are sure to have each choice.
func TestGeneratedNetworks(t *testing.T) {
	need.Root(t)
	need.Programs(t, "ip", "dnsmasq", "/lib/systemd/systemd-networkd")
	first, deadline := need.Seed(t), time.Now().Add(need.Time(t))
	for i := 0; i < 2*len(choices()[0]) || time.Now().Before(deadline); i++ {
		random := rand.New(rand.NewPCG(first, uint64(i)))
		var parts []part
		for _, alternatives := range choices() {
			choice := i
			if i >= len(alternatives) {
				choice = random.IntN(len(alternatives))
			}
			parts = append(parts, alternatives[choice])
		}
		t.Run(fmt.Sprint(i), func(t *testing.T) { carryOver(t, parts) })
	}
}

func TestContainersHideNoTunnel(t *testing.T) {
	need.Root(t)
	need.Programs(t, "ip")
	const script = `for n in $(seq 25); do ip link add br$n up type bridge; ip address add 172.20.$n.1/24 dev br$n; done
		ip link add tunnel type vxlan id 7 dstport 4789; ip address add 10.8.0.1/24 dev tunnel`
	d := describe(t, newHost(t, script), Host{IsCard: func(string) bool { return false }})
	require.Contains(t, d.Lacks, "tunnel with 10.8.0.1/24")
	require.Contains(t, d.Lacks, "6 more")
}

func TestACardWithOnlyALinkLocalAddressIsNamed(t *testing.T) {
	need.Root(t)
	need.Programs(t, "ip")
	host := newHost(t, cards+static0+"ip address add 169.254.1.2/24 dev eth1")
	d := describe(t, host, Host{IsCard: func(name string) bool { return strings.HasPrefix(name, "eth") }})
	require.Equal(t, []string{"eth0"}, d.Cards)
	require.Equal(t, []string{"eth1 with 169.254.1.2/24"}, d.Lacks)
}

func carryOver(t *testing.T, parts []part) {
	script, given := "ip link set lo up\n", Host{IsCard: func(name string) bool { return strings.HasPrefix(name, "eth") }}
	for _, p := range parts {
		script, given.Leases = script+p.script+"\n", given.Leases+p.leases
	}
	old := newHost(t, cards+script)
	before := describe(t, old, given)
	t.Logf("%s\n%s", script, strings.Join(before.Summary, "\n"))
	named := 0
	for _, p := range parts {
		if p.lacks != "" {
			require.Contains(t, strings.Join(before.Lacks, "\n"), p.lacks)
			named++
		}
	}
	require.Len(t, before.Lacks, named)

	live := newHost(t, cards+"ip link set lo up")
	startNetworkd(t, live, before.Config)
	want := ask(t, old)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.Equal(c, want, ask(c, live))
		assert.Empty(c, before.State.Missing(describe(c, live, Host{IsCard: given.IsCard}).State))
	}, time.Minute, 200*time.Millisecond)

	require.NoError(t, old.Shell("ip route del default"))
	require.Regexp(t, "default route", before.State.Missing(describe(t, old, given).State))
}

func newHost(t *testing.T, script string) *testbed.Host {
	host, err := testbed.NewHost()
	require.NoError(t, err)
	t.Cleanup(host.Close)
	require.NoError(t, host.Shell(script), script)
	return host
}

func describe(t require.TestingT, host *testbed.Host, given Host) (d Description) {
	require.NoError(t, host.Do(func() (err error) {
		d, err = Describe(given)
		return err
	}))
	return d
}

func ask(t require.TestingT, host *testbed.Host) string {
	var output strings.Builder
	cmd := exec.Command("sh", "-c", oracle)
	cmd.Stdout = &output
	require.NoError(t, host.Start(cmd))
	require.NoError(t, cmd.Wait())
	return output.String()
}

func startNetworkd(t *testing.T, host *testbed.Host, config []byte) {
	files, report := provision.PreviewNetwork(provision.Document{Name: "network", Text: config})
	require.Empty(t, report.String(), "%s", config)
	dir := t.TempDir()
	for _, file := range strings.Split(files, "# /etc/systemd/network/")[1:] {
		name, text, _ := strings.Cut(file, "\n")
		text = strings.ReplaceAll(text, "PermanentMAC", "MAC") // a veth has none
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	cmd := exec.Command("unshare", "--mount", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", node, dir)
	cmd.Stderr = t.Output()
	require.NoError(t, host.Start(cmd))
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have failed
		_ = cmd.Wait()         // that reports the kill
	})
}
