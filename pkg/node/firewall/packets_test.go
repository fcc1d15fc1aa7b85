package firewall_test

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/firewall"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func threeHosts(t *testing.T) (server, friend, stranger host) {
	c := clustertest.New(t)
	return addHost(t, c), addHost(t, c), addHost(t, c)
}

func TestRules(t *testing.T) {
	t.Parallel()
	server, friend, stranger := threeHosts(t)
	server.serve(22, 80, 81, 82, 83, 84, 2379, 65535)
	friend.serve(7)
	stranger.reaches("tcp 10.77.0.1:83")
	server.says("nodectl firewall", "the firewall is off")
	server.load(`allow tcp 22 from 10.77.0.2 fd77::2/128
allow tcp,udp 80-81,65535
allow udp 82 from 0.0.0.0/0
allow tcp 83 on eth1
allow tcp 84 from ::/0 on eth*`)
	friend.sh("ip neighbour flush all")
	server.sh("ip neighbour flush all")

	for _, address := range []string{"10.77.0.1", "[fd77::1]"} {
		friend.reaches("tcp " + address + ":22")
		stranger.reaches("tcp "+address+":80", "udp "+address+":81", "tcp "+address+":65535")
		stranger.isDroppedBy(server, "tcp "+address+":22", "tcp "+address+":82", "tcp "+address+":83", "tcp "+address+":2379")
		friend.isDroppedBy(server, "udp "+address+":22")
		server.reaches("tcp " + address + ":83")
	}
	stranger.reaches("udp 10.77.0.1:82", "tcp [fd77::1]:84")
	stranger.isDroppedBy(server, "udp [fd77::1]:82", "tcp 10.77.0.1:84")
	stranger.isDroppedBy(server, "udp 10.77.0.255:22")
	server.reaches("tcp 127.0.0.1:83", "tcp [::1]:83", "tcp 10.77.0.2:7", "udp [fd77::2]:7")
	stranger.sh("ping -c 1 -w 60 10.77.0.1; ping -c 1 -w 60 fd77::1")

	for _, r := range server.status().Rules {
		unused := r.Rule == "allow tcp 83 on eth1"
		if r.Origin != "" && (r.Packets == 0) != unused {
			t.Errorf("%s has counted %d packets", r.Rule, r.Packets)
		}
	}
	server.says("nodectl firewall", "0 0 firewall.conf:4 allow tcp 83 on eth1", "built in allow cluster (ports: none)", "built in drop everything else")
	server.says("nodectl firewall -o json", `{"rule":"allow tcp 83 on eth1","origin":"/etc/corebox/firewall.conf:4","packets":0,"bytes":0}`)
}

// TestNftReadsTheTable has Debian's nft decode what the kernel holds.
func TestNftReadsTheTable(t *testing.T) {
	t.Parallel()
	server := addHost(t, clustertest.New(t))
	server.sh("nft add table inet other")
	server.load(`allow tcp 22 from 10.0.0.0/9 10.128.0.0/9 10.1.2.3 192.0.2.7 2001:db8::/32
allow tcp,udp 443,80,8000-8099,8050-8100
allow tcp 5432 from role=web containers
allow vrrp on eth*
allow all on wg0
allow cluster from 255.255.255.0/24`)
	server.says("nft --stateless --numeric-protocol --numeric-priority list table inet corebox-firewall",
		"set rule1_ipv4 { type ipv4_addr flags interval elements = { 10.0.0.0/8, 192.0.2.7 } }",
		"set rule1_ipv6 { type ipv6_addr flags interval elements = { 2001:db8::/32 } }",
		"set rule2_ports { type inet_service flags interval elements = { 80, 443, 8000-8100 } }",
		"set rule6_ipv4 { type ipv4_addr flags interval elements = { 255.255.255.0/24 } }",
		"packet-too-big", "nd-router-advert", "nd-neighbor-solicit", "mld-listener-query",
		strings.Join([]string{
			`ip saddr @rule1_ipv4 tcp dport 22 counter accept comment "rule1"`,
			`ip6 saddr @rule1_ipv6 tcp dport 22 counter accept comment "rule1"`,
			`tcp dport @rule2_ports counter accept comment "rule2"`,
			`udp dport @rule2_ports counter accept comment "rule2"`,
			`ip saddr @nodes_ac1eed229ec5f590_ipv4 tcp dport 5432 counter accept comment "rule3"`,
			`ip6 saddr @nodes_ac1eed229ec5f590_ipv6 tcp dport 5432 counter accept comment "rule3"`,
			`iifgroup 6451064 tcp dport 5432 counter accept comment "rule3"`,
			`iifname "eth*" meta l4proto 112 counter accept comment "rule4"`,
			`iifname "corebox-wg" ip saddr @rule4_tunnel_ipv4 meta l4proto 112 counter accept comment "rule4"`,
			`iifname "corebox-wg" ip daddr @rule4_floating_ipv4 meta l4proto 112 counter accept comment "rule4"`,
			`iifname "corebox-wg" ip6 saddr @rule4_tunnel_ipv6 meta l4proto 112 counter accept comment "rule4"`,
			`iifname "corebox-wg" ip6 daddr @rule4_floating_ipv6 meta l4proto 112 counter accept comment "rule4"`,
			`iifname "wg0" counter accept comment "rule5"`,
			`iifname "corebox-wg" ip saddr @rule5_tunnel_ipv4 counter accept comment "rule5"`,
			`iifname "corebox-wg" ip daddr @rule5_floating_ipv4 counter accept comment "rule5"`,
			`iifname "corebox-wg" ip6 saddr @rule5_tunnel_ipv6 counter accept comment "rule5"`,
			`iifname "corebox-wg" ip6 daddr @rule5_floating_ipv6 counter accept comment "rule5"`,
			`ip saddr @rule6_ipv4 tcp dport @cluster_ports counter accept comment "rule6"`,
			`ip saddr @nodes_e3b0c44298fc1c14_ipv4 tcp dport @cluster_ports counter accept comment "rule7"`,
			`ip6 saddr @nodes_e3b0c44298fc1c14_ipv6 tcp dport @cluster_ports counter accept comment "rule7"`,
			`ip saddr @tunnel_peers_ipv4 udp dport @tunnel_port counter accept comment "rule7"`,
			`ip6 saddr @tunnel_peers_ipv6 udp dport @tunnel_port counter accept comment "rule7"`,
			`counter drop comment "drop everything else" }`,
		}, " "),
		`hook prerouting priority -110; policy accept; ct state established,related accept iifname "lo" accept fib daddr type local goto rules }`,
		`hook input priority 0; policy accept; ct state established,related accept iifname "lo" accept fib daddr type != local goto rules }`)
	require.NoError(t, os.Remove(server.Root.Path(rules.File)))
	server.MustRun("nodectl", "firewall", "load")
	if got := server.sh("nft list tables"); got != "table inet other" {
		t.Errorf("without files, the tables are %q", got)
	}
}

func TestInvalidFiles(t *testing.T) {
	t.Parallel()
	server, friend, stranger := threeHosts(t)
	server.serve(80, 81, 2222)
	server.WriteFile("/etc/ssh/sshd_config", "Port 2222\n")
	server.load("allow tcp 2222 from 10.77.0.2")
	var open net.Conn
	require.NoError(t, friend.Do(func() (err error) {
		open, err = net.DialTimeout("tcp", "10.77.0.1:2222", time.Minute)
		return err
	}))
	defer func() { _ = open.Close() }()

	server.WriteFile(rules.File, "allow tcp 80\nallow tcp 81 form 10.77.0.2")
	server.says("nodectl firewall reload", "exit status 1", "nothing was changed", `firewall.conf:2: invalid port "form"`)
	server.says("nodectl firewall", "exit status 1", "allow tcp 2222 from 10.77.0.2", "are invalid")
	stranger.isDroppedBy(server, "tcp 10.77.0.1:2222", "tcp 10.77.0.1:80")

	// A boot has no earlier rules to keep.
	server.says("nodectl firewall load", "exit status 1", "SSH is open to every address", "firewall.conf:2")
	stranger.reaches("tcp 10.77.0.1:2222", "tcp [fd77::1]:2222", "tcp 10.77.0.1:80")
	friend.isDroppedBy(server, "tcp 10.77.0.1:81")
	server.says("cat run/corebox/health.d/25-firewall run/corebox/firewall/problem", "# advisory", "firewall.conf:2")

	server.WriteFile(rules.File, "")
	server.says("nodectl firewall load", "exit status 1", "there is no rule")
	stranger.reaches("tcp 10.77.0.1:2222")
	stranger.isDroppedBy(server, "tcp 10.77.0.1:80")

	server.WriteFile(rules.File, "allow tcp 80")
	const enabled = "/etc/systemd/system/multi-user.target.wants/sshd.service"
	server.WriteFile(enabled, "")
	server.says("nodectl firewall reload", "exit status 1", "nothing was changed", "'allow tcp 2222'")
	friend.reaches("tcp 10.77.0.1:2222")
	require.NoError(t, os.Remove(server.Root.Path(enabled)))
	server.sh("nodectl firewall reload")
	friend.isDroppedBy(server, "tcp 10.77.0.1:2222")
	require.NoError(t, roundTrip(open, 1, time.Minute))
	if problem := server.status().Problem; problem != "" || server.has("/run/corebox/health.d/25-firewall") {
		t.Errorf("a problem is left after the repair: %q", problem)
	}
}

func TestStatusNoticesOtherChanges(t *testing.T) {
	t.Parallel()
	server, _, stranger := threeHosts(t)
	server.serve(80)
	server.load("allow tcp 22")
	check := "sh " + server.Root.Path("/run/corebox/health.d/26-firewall-rules")
	server.says(check, "<nil>")
	server.WriteFile(rules.Dir+"/web.conf", "allow tcp 443")
	server.says("nodectl firewall", "exit status 1", "the files have changed")
	server.sh("nft flush ruleset")
	server.says(check, "exit status 1", "another program has removed")
	server.says("nodectl firewall", "exit status 1", "the firewall is off", "another program has removed")
	server.says("nodectl firewall reload && nodectl firewall", "firewall.d/web.conf:1 allow tcp 443", "<nil>")
	stranger.isDroppedBy(server, "tcp 10.77.0.1:80")
	server.says("nodectl firewall unload && nodectl firewall", "exit status 1", "was unloaded")
	stranger.reaches("tcp 10.77.0.1:80")
}

// TestLargestTable exceeds the 64 KiB of a netlink attribute and the default size of a socket's buffers.
func TestLargestTable(t *testing.T) {
	t.Parallel()
	server, friend, stranger := threeHosts(t)
	server.serve(22, 5432, 10497)
	require.NoError(t, os.MkdirAll(server.Root.Path(local.Dir), 0o755))
	require.NoError(t, server.Root.Save(local.State{}))
	var text strings.Builder
	for i := range rules.MaxRules - 2 {
		fmt.Fprintf(&text, "allow tcp,udp %d,%d from 10.77.0.2 fd77::2 containers\n", 10000+i, 20000+i)
	}
	text.WriteString("allow tcp 5432 from role=web\nallow tcp 22 from fd77::2")
	web := registry.Labels{"role": "web"}
	var members []firewall.Member
	for i := range 5000 {
		fmt.Fprintf(&text, " fd00:%x::1", i)
		members = append(members, firewall.Member{Address: netip.MustParseAddr(fmt.Sprintf("fd00:%x::1", i)), Labels: web, Granted: web})
	}
	members = append(members, firewall.Member{Address: netip.MustParseAddr("fd77::2"), Labels: web, Granted: web})
	server.load(text.String())
	require.NoError(t, server.Do(func() error { return firewall.Host{Root: string(server.Root)}.Update(members) }))

	friend.reaches("tcp [fd77::1]:22", "tcp [fd77::1]:5432", "udp 10.77.0.1:10497")
	stranger.isDroppedBy(server, "tcp [fd77::1]:22", "tcp [fd77::1]:5432")
	if got := strings.Count(server.sh("nft list table inet corebox-firewall"), "fd00:"); got != 2*5000 {
		t.Errorf("the sets have %d of %d addresses", got, 2*5000)
	}
}

// TestNetworkEssentials sends what DHCP servers and routers do.
func TestNetworkEssentials(t *testing.T) {
	t.Parallel()
	server, router, far := threeHosts(t)
	server.sh("ip address add fe80::1/64 dev eth0 nodad; ip address add 198.19.53.53/32 dev lo")
	router.sh("ip address add fe80::2/64 dev eth0 nodad; ip route add 198.19.53.53 via 10.77.0.1")
	server.serve(53, 68, 546)
	server.load("allow tcp 22")

	clustertest.Eventually(t, router.broadcastFromDHCPPort)
	router.reaches("udp [fe80::1%"+router.linkIndex()+"]:546", "tcp 198.19.53.53:53")
	router.isDroppedBy(server, "udp 10.77.0.1:68", "udp [fd77::1]:546", "udp 10.77.0.1:53")

	// The router's path to the far host is narrow, and only its ICMP errors tell the server.
	far.sh("ip address add 10.78.0.1/32 dev eth0; ip address add fd78::1/128 dev eth0 nodad")
	router.sh(`cd /proc/sys/net; echo 1 > ipv4/ip_forward; echo 1 > ipv6/conf/all/forwarding
		echo 0 > ipv4/conf/all/send_redirects; echo 0 > ipv4/conf/eth0/send_redirects
		ip route add 10.78.0.1 via 10.77.0.3 mtu lock 1300; ip route add fd78::1 via fd77::3 mtu lock 1300`)
	server.sh("ip route add 10.78.0.1 via 10.77.0.2; ip route add fd78::1 via fd77::2")
	for _, address := range []string{"10.78.0.1", "fd78::1"} {
		server.await(fmt.Sprintf("ping -c 1 -W 1 -M do -s 1400 %s; ip route get %[1]s", address), "mtu 1300")
	}
}

func (h host) broadcastFromDHCPPort() error {
	return h.Do(func() error {
		conn, err := net.ListenUDP("udp4", &net.UDPAddr{Port: 67})
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		if _, err := conn.WriteToUDP([]byte{0}, &net.UDPAddr{IP: net.IPv4(10, 77, 0, 255), Port: 68}); err != nil {
			return err
		}
		if err := conn.SetDeadline(time.Now().Add(3 * time.Second)); err != nil {
			return err
		}
		_, err = conn.Read(make([]byte, 1))
		return err
	})
}

// TestOtherTables has a table that translates addresses as kube-proxy's does. The node forwards
// for a pod, which is the third host.
func TestOtherTables(t *testing.T) {
	t.Parallel()
	node, client, pod := threeHosts(t)
	pod.serve(8080)
	node.serve(6443)
	node.WriteFile("/proxy.nft", `table ip kube-proxy {
	chain nat-prerouting {
		type nat hook prerouting priority dstnat
		ip daddr 10.96.0.1 tcp dport 443 dnat to 10.77.0.1:6443
		ip daddr 10.96.0.2 tcp dport 80 dnat to 10.77.0.3:8080
		fib daddr type local tcp dport { 30080, 30081 } dnat to 10.77.0.3:8080
	}
	chain nat-postrouting {
		type nat hook postrouting priority srcnat
		ip daddr 10.77.0.3 masquerade
	}
}
`)
	node.sh("cd /proc/sys/net/ipv4; echo 1 > ip_forward; echo 0 > conf/all/send_redirects; echo 0 > conf/eth0/send_redirects")
	node.sh("nft -f proxy.nft")
	client.sh("ip route add 10.96.0.0/12 via 10.77.0.1; ip route add 10.77.0.3 via 10.77.0.1")
	client.reaches("tcp 10.77.0.1:30081")
	node.load("allow tcp 30080,8080")
	client.reaches("tcp 10.96.0.1:443", "tcp 10.96.0.2:80", "tcp 10.77.0.1:30080", "tcp 10.77.0.3:8080")
	client.isDroppedBy(node, "tcp 10.77.0.1:30081", "tcp 10.77.0.1:6443")
}

// linkIndex names eth0 in an address. Go's cache of interface names knows no namespaces.
func (h host) linkIndex() string {
	index, _, _ := strings.Cut(h.sh("ip -o link show eth0"), ":")
	return index
}
