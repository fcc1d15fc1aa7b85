//go:build full

package network

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// inNamespace runs systemd-networkd on the files in a directory, with two veths for cards. It
// ends when a command succeeds. A read-only /sys tells networkd that there is no udev to wait for.
const inNamespace = `set -e
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /run
mkdir -p /run/systemd/netif
chown systemd-network /run/systemd/netif
mount --bind "$0" /etc/systemd/network
for n in 1 2; do
	ip link add ens$((17 + n)) address 02:00:00:00:00:0$n type veth peer name peer$n
	ip link set peer$n up
done
SYSTEMD_LOG_TARGET=console /lib/systemd/systemd-networkd &
trap "kill $!" EXIT
state='{ ip -o addr; ip route show table all; ip -6 route; ip rule; ip -o link; cat /run/systemd/netif/state; }'
timeout 60 sh -c "until $state >/run/state 2>&1 && $1; do sleep 0.1; done" || { cat /run/state; exit 1; }
`

// everyOption sets what the samples leave out.
const everyOption = `version: 2
ethernets:
  eth0:
    {addresses: [{192.0.2.5/24: {lifetime: 0}}], critical: true, ignore-carrier: true, ipv6-privacy: true, ipv6-mtu: 1300, macaddress: "02:00:00:00:00:09",
    dhcp4: true, dhcp6: true, link-local: [ipv4, ipv6],
    dhcp4-overrides: {use-dns: no, use-ntp: no, use-hostname: no, send-hostname: yes, hostname: a, use-domains: route, use-mtu: no, use-routes: no},
    dhcp6-overrides: {use-dns: no, use-ntp: no, use-hostname: no, use-domains: no, use-mtu: no, use-routes: no, route-metric: 5},
    routes: [{to: 10.1.0.0/16, type: blackhole}, {to: 10.2.0.0/16, via: 192.0.2.1, from: 192.0.2.5, mtu: 1300, congestion-window: 20, advertised-receive-window: 20}],
    routing-policy: [{to: 10.3.0.0/16, mark: 5, type-of-service: 8, table: 4}]}
  eth1: {}
bridges:
  br0: {interfaces: [eth1], addresses: [198.51.100.5/24], parameters: {stp: no, priority: 9, hello-time: 1, max-age: 9, ageing-time: 9, port-priority: {eth1: 3}}}
bonds:
  b: {parameters: {up-delay: 200, down-delay: 200, min-links: 1, ad-select: count, all-members-active: yes, arp-interval: 9, arp-ip-targets: [192.0.2.1, 192.0.2.2],
    arp-validate: all, arp-all-targets: all, fail-over-mac-policy: follow, gratuitous-arp: 2, packets-per-member: 2, primary-reselect-policy: better,
    resend-igmp: 2, learn-packet-interval: 2, ad-actor-sys-prio: 2, ad-user-port-key: 2, ad-actor-system: "02:00:00:00:00:08", tlb-dynamic-lb: yes}}
`

// TestNetworkd holds that networkd understands every line of every sample, and brings some of
// them up. Bonds and VLANs need drivers that a build host may lack: TestDescribedNetwork has them.
func TestNetworkd(t *testing.T) {
	need.Root(t)
	outcomes := map[string][]string{
		"static version 1":             {"ens18 *inet 192.0.2.5/24", "default via 192.0.2.1", "10.0.0.0/8 via 192.0.2.2 .*metric 7", "default via fe80::1", "mtu 1400", "DOMAINS=example.test"},
		"a gateway outside the subnet": {"default via 172.31.1.1 dev ens18"},
		"policy routing":               {"192.0.2.6/24 .*eth0:a", "default via 192.0.2.1 dev ens18 table 7", "9:.from 192.0.2.0/24 lookup 7", "10.0.0.1 dev ens18 .*scope link"},
		"a bridge without members":     {"br0 *inet 192.0.2.5/24"},
		"a preferred keyfile":          {"default via 192.0.2.1 .*metric 100", "default via 198.51.100.1 .*metric 50"},
		"OpenStack":                    {"ens18.*mtu 1450"},
		"DigitalOcean":                 {"ens18 *inet 10.17.0.9/16", "ens19 *inet 10.1.0.5/16", "default via 192.0.2.1", "default via 2001:db8::1", "DNS=192.0.2.3"},
		"Hetzner":                      {"inet6 2001:db8::1/64", "default via fe80::1"},
		"interfaces":                   {"ens18 *inet 192.0.2.5/24", "default via 192.0.2.1"},
		"static keyfile":               {"inet 192.0.2.6/24", "default via 192.0.2.1 .*metric 50", "10.0.0.0/8 via 192.0.2.2 dev ens18 table 9", "5:.from all to 10.0.0.0/8 lookup 9"},
		"every option":                 {"blackhole 10.1.0.0/16", "10.2.0.0/16 via 192.0.2.1 .*initcwnd 20", "ens19.*master br0", "br0 *inet 198.51.100.5/24"},
	}
	cards := testCards()
	for i := range cards {
		cards[i].Permanent = false
	}
	complaint := regexp.MustCompile(`(?m)^/etc/systemd/network/.*`)
	for _, s := range append(samples(), sample{name: "every option", text: everyOption}) {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			files, report := render(s.format, s.text, cards)
			if report.Failed() {
				t.Fatal(report)
			}
			dir := t.TempDir()
			for name, text := range files {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			conditions := []string{"true"}
			for _, pattern := range outcomes[s.name] {
				conditions = append(conditions, "grep -q '"+pattern+"' /run/state")
			}
			output, err := exec.Command("unshare", "--net", "--mount", "sh", "-c", `chmod 755 "$0"; `+inNamespace, dir, strings.Join(conditions, " && ")).CombinedOutput()
			if err != nil || complaint.Match(output) {
				t.Errorf("%v\n%s\nwant: %q", err, output, outcomes[s.name])
			}
		})
	}
}
