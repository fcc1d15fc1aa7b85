//go:build full

package vm_test

import (
	"bytes"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

// tunnelMarker is in all that the containers send.
const tunnelMarker = "only-for-the-two-ends"

// A cabledPair is a cluster of two VMs. Their second network cards, with 10.99.0.1 and 10.99.0.2, are joined through the test.
type cabledPair struct {
	tb      testing.TB
	nodes   [2]*lab.Node
	inClear atomic.Int64 // frames in which the marker can be read
}

func cableAddress(i int) string { return fmt.Sprint("10.99.0.", i+1) }

func newCabledPair(tb testing.TB, l *lab.Lab, image string) *cabledPair {
	p := &cabledPair{tb: tb}
	var ends [2]*net.UDPConn // where each VM sends its frames
	var cards [2]net.Addr    // and where it takes them
	listen := func() *net.UDPConn {
		conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(tb, err)
		require.NoError(tb, conn.SetReadBuffer(4<<20))
		return conn
	}
	for i := range p.nodes {
		ends[i] = listen()
		tb.Cleanup(func() { require.NoError(tb, ends[i].Close()) })
		free := listen()
		cards[i] = free.LocalAddr()
		require.NoError(tb, free.Close())
		p.nodes[i] = l.StartOn(image, func(publicKey string) vm.Config {
			return vm.Config{Secrets: map[string]string{"ssh.authorized_keys.core": publicKey}, Args: []string{
				"-netdev", fmt.Sprintf("socket,id=cable,udp=%s,localaddr=%s", ends[i].LocalAddr(), cards[i]),
				"-device", fmt.Sprintf("virtio-net-pci,netdev=cable,mac=52:54:00:99:00:0%d", i+1),
			}}
		})
	}
	go p.carry(ends[0], ends[1], cards[1])
	go p.carry(ends[1], ends[0], cards[0])
	for i, n := range p.nodes {
		n.Expect(`Finished .*corebox-bless\.service`)
		n.Run(fmt.Sprintf(`printf '[Match]\nMACAddress=52:54:00:99:00:0%d\n[Network]\nAddress=%s/24\nAddress=fd99::%[1]d/64\n' >/etc/systemd/network/10-cable.network
			systemctl restart systemd-networkd`, i+1, cableAddress(i)))
		n.Await("ip address", `(?s)`+cableAddress(i)+`/24.*fd99::`)
		n.Copy("/bin/busybox", "/var/busybox")
	}
	first, second := p.nodes[0], p.nodes[1]
	first.Run("nodectl init --subnet 10.99.0.0/24 --name first --replicas 1; nodectl settings --heartbeat 10s") // emulation is slow
	second.Run("nodectl join --subnet 10.99.0.0/24 --name second " + first.Run("nodectl ticket 2>/dev/null"))
	return p
}

// carry ends when its socket is closed.
func (p *cabledPair) carry(in, out *net.UDPConn, to net.Addr) {
	frame := make([]byte, 1<<16)
	for size, err := in.Read(frame); err == nil; size, err = in.Read(frame) {
		if bytes.Contains(frame[:size], []byte(tunnelMarker)) {
			p.inClear.Add(1)
		}
		_, _ = out.WriteTo(frame[:size], to) // a cable may lose a frame
	}
}

func (p *cabledPair) awaitTunnel(state string) {
	p.tb.Helper()
	p.nodes[0].Await("nodectl nodes", fmt.Sprintf(`first .* healthy .* %s\nsecond .* healthy .* %[1]s`, state))
}

// startStreams gives each node a container that serves a page of 40 KB, and gets the other's twice a second. It notes a + for each
// success, and a - for each failure. The firewall admits that port only on the cable.
func (p *cabledPair) startStreams() {
	for i, n := range p.nodes {
		n.Run(fmt.Sprintf(`mkdir -p /var/app/bin /var/app/www /var/stream; cp /var/busybox /var/app/bin
			yes %s | head -n 2000 >/var/app/www/index.html
			card=$(grep -l 52:54:00:99 /sys/class/net/*/address | cut -d/ -f5)
			printf 'allow tcp 22\nallow tcp 8080 on %%s\n' $card >/etc/corebox/firewall.conf; nodectl firewall reload
			tar -C /var/app -c . | box import - app
			box run -d --name app --restart always --stop-signal KILL -p 8080:80 -v /var/stream:/stream app /bin/busybox sh -c 'httpd -h /www
				while sleep 0.5; do if timeout 20 wget -qO /dev/null http://%s:8080/; then printf +; else printf -; fi >>/stream/log; done'`,
			tunnelMarker, cableAddress(1-i)))
	}
	p.awaitStreams()
}

// awaitStreams returns the notes of both nodes since the last call, once each ends in a series of successes.
func (p *cabledPair) awaitStreams() (notes [2]string) {
	p.tb.Helper()
	for i, n := range p.nodes {
		n.Run("printf : >>/var/stream/log")
		notes[i] = strings.ReplaceAll(n.Await("cat /var/stream/log", `:.*\+{10}$`), ":", "")
	}
	for _, n := range p.nodes {
		n.Run(": >/var/stream/log")
	}
	return notes
}

// restart reboots a node into a version. The requests fail only while it is away: none does after the first has succeeded again.
func (p *cabledPair) restart(i int, command, version string) {
	p.tb.Helper()
	p.nodes[i].Reboot(command)
	p.nodes[i].Blessed(version)
	p.awaitTunnel("encrypted")
	notes := p.awaitStreams()
	p.tb.Logf("%s on node %d: %s and %s", command, i+1, notes[0], notes[1])
	require.Regexp(p.tb, `^\+*-*\++$`, notes[1-i])
	require.Regexp(p.tb, `^\+*-*\++$`, notes[i])
}

// TestClusterUpgradesInTheTunnel has the kernel's WireGuard, the real order of a boot, and a real fallback.
func TestClusterUpgradesInTheTunnel(t *testing.T) {
	const earlier, later = version.Previous, "1.0"
	l := lab.New(t, "../../..")
	image := l.ReleasedDisk(earlier)
	l.Add(later, earlier, nil)
	p := newCabledPair(t, l, image)
	second := p.nodes[1]
	for _, n := range p.nodes {
		n.Run("echo REBOOT_STRATEGY=off >>/etc/corebox/update.conf; systemctl restart updated")
	}
	l.Promote(later)
	p.awaitTunnel("encrypted")
	p.startStreams()
	for _, n := range p.nodes {
		n.Await("ls /run/reboot-required", "")
	}
	p.awaitStreams()

	p.restart(0, "updatectl reboot --force", later)
	p.restart(1, "updatectl reboot --force", later)
	second.Want("cat /sys/class/net/corebox-wg/uevent", "DEVTYPE=wireguard")
	second.Run("curl -fsm 60 -o /dev/null 'http://[fd99::1]:8080/'")
	p.restart(1, "systemctl reboot", later)
	second.Want("systemctl is-active corebox-tunnel; systemctl --failed --no-legend --plain", "^active$")

	p.restart(1, "updatectl rollback", earlier)
	require.Zero(t, p.inClear.Load(), "frames in clear")

	p.nodes[0].Run("nodectl settings --tunnel off")
	p.awaitTunnel("off")
	p.awaitStreams()
	require.Positive(t, p.inClear.Load(), "the premise: the cable shows what is in clear")
}

// BenchmarkTunnel compares the download of a file through the nodes' tunnel with one through a tunnel of networkd's, by turns.
// It takes minutes, so it runs once whatever b.N is.
func BenchmarkTunnel(b *testing.B) {
	const rounds, megabytes = 7, 32
	p := newCabledPair(b, lab.New(b, "../../.."), "../../../build/corebox.raw")
	var keys [2]wgtypes.Key
	for i := range keys {
		var err error
		keys[i], err = wgtypes.GeneratePrivateKey()
		require.NoError(b, err)
	}
	for i, n := range p.nodes {
		n.Run(fmt.Sprintf(`cd /etc/systemd/network
			printf '[NetDev]\nName=wg0\nKind=wireguard\n[WireGuard]\nPrivateKey=%s\nListenPort=51820\n[WireGuardPeer]\nPublicKey=%s\nAllowedIPs=10.98.0.0/24\nEndpoint=%s:51820\n' >wg0.netdev
			printf '[Match]\nName=wg0\n[Network]\nAddress=10.98.0.%d/24\n' >wg0.network
			systemctl restart systemd-networkd`, keys[i], keys[1-i].PublicKey(), cableAddress(1-i), i+1))
	}
	p.nodes[0].Run(fmt.Sprintf("mkdir /run/www; head -c %d /dev/zero >/run/www/file", megabytes<<20))
	download := func(setting, state, client, address string) float64 {
		p.nodes[0].Run("nodectl settings --tunnel " + setting)
		p.awaitTunnel(state)
		text := p.nodes[1].Await(client+" -fs -o /dev/null -w '%{time_total}' http://"+address+"/file", "")
		seconds, err := strconv.ParseFloat(regexp.MustCompile(`[0-9.]+$`).FindString(text), 64)
		require.NoError(b, err)
		return megabytes / seconds
	}
	compare := func(name, client, port string) {
		var ours, byHand []float64
		for range rounds {
			ours = append(ours, download("on", "encrypted", client, cableAddress(0)+port))
			byHand = append(byHand, download("off", "off", client, "10.98.0.1"+port))
		}
		b.Logf("between %s, MiB/s: %.2f, and by hand %.2f", name, ours, byHand)
		median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
		b.ReportMetric(median(ours)/median(byHand), name+"/by-hand")
	}
	// Hosts come first, because only without containers does the other tunnel work without connection tracking.
	p.nodes[0].Run(`printf '[Service]\nExecStart=/var/busybox httpd -f -p 8080 -h /run/www\n' >/run/systemd/system/www.service; systemctl daemon-reload; systemctl start www`)
	compare("hosts", "curl", ":8080")
	for _, n := range p.nodes {
		n.Run("tar -C /var -c busybox | box import - app; box run -d --name app -v /usr/bin:/bin:ro -v /run/www:/www -p 8081:80 app /busybox httpd -f -h /www")
	}
	compare("containers", "box exec app /bin/curl", ":8081")
}
