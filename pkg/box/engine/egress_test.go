//go:build full

package engine_test

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/base/netx"
	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// The engine's node has one link. Its other end has another node, a server of the internet, and a mock of the metadata service.
const (
	thisNode, otherNode     = "192.0.2.1", "192.0.2.2"
	internet, internet6     = "192.0.2.3", "[2001:db8::3]"
	mockedData, mockedData6 = "192.0.2.9", "[2001:db8::9]"
)

// An egressLab is an engine with that link.
type egressLab struct {
	*engine.Engine
	t       *testing.T
	config  engine.Config
	root    string
	outside string // the namespace at the other end
}

func newEgressLab(t *testing.T) *egressLab {
	need.Programs(t, "ip", "nft", "nsenter")
	l := &egressLab{t: t, config: enginetest.Config(t), root: t.TempDir(), outside: filepath.Join(t.TempDir(), "outside")}
	t.Setenv("COREBOX_ROOT", l.root)
	t.Setenv(egress.MetadataVariable, mockedData+" "+strings.Trim(mockedData6, "[]"))
	require.NoError(t, os.MkdirAll(filepath.Dir(l.root+hostnet.NodesFile), 0o755))
	require.NoError(t, hostnet.SetNodes(l.root, []netip.Addr{netip.MustParseAddr(thisNode), netip.MustParseAddr(otherNode)}))
	require.NoError(t, netx.MakeNamespace(l.outside))
	t.Cleanup(func() {
		l.sh("ip link del egress0")
		require.NoError(t, unix.Unmount(l.outside, unix.MNT_DETACH))
	})
	l.sh(`ip link add egress0 up type veth peer name far netns ` + l.outside + `
		ip address add 192.0.2.1/24 dev egress0; ip address add 2001:db8::1/64 dev egress0 nodad
		far() { nsenter --net=` + l.outside + ` ip "$@"; }
		far link set lo up; far link set far up
		for n in 2 3 9; do far address add 192.0.2.$n/24 dev far; far address add 2001:db8::$n/64 dev far nodad; done
		far route add 10.88.0.0/16 via 192.0.2.1; far route add fd00:88::/32 via 2001:db8::1`)
	l.listen(l.outside, 53, 80, 5432, 28000, 62000, 62001)
	l.Engine = enginetest.Open(t, l.config)
	t.Cleanup(func() {
		for _, c := range l.List() {
			require.NoError(t, l.Remove(c, engine.Removal{Force: true}))
		}
		for _, one := range l.Networks.List() {
			_, _ = l.Networks.Remove(one.ID) // the predefined ones stay
		}
		require.NoError(t, l.Close())
	})
	enginetest.Load(t, l.Engine)
	for i, name := range []string{"first", "second"} {
		_, err := l.Networks.Create(network.CreateRequest{Name: name, EnableIPv6: new(true), IPAM: &network.IPAM{Config: []network.IPAMConfig{
			{Subnet: netip.MustParsePrefix(fmt.Sprintf("10.88.%d.0/24", i))}, {Subnet: netip.MustParsePrefix(fmt.Sprintf("fd00:88:%d::/64", i))},
		}}})
		require.NoError(t, err)
	}
	_, err := l.Networks.Create(network.CreateRequest{Name: "lan", Driver: "macvlan", Options: map[string]string{"parent": "egress0"}, IPAM: &network.IPAM{
		Config: []network.IPAMConfig{{Subnet: netip.MustParsePrefix("192.0.2.0/24"), IPRange: netip.MustParsePrefix("192.0.2.128/25")}},
	}})
	require.NoError(t, err)
	return l
}

func (l *egressLab) sh(script string) {
	l.t.Helper()
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	require.NoError(l.t, err, "%s", out)
}

func inNamespace(namespace string, do func() error) error {
	return thread.Run(func() error {
		file, err := os.Open(namespace)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return do()
	})
}

func (l *egressLab) listen(namespace string, ports ...int) {
	for _, port := range ports {
		var listener net.Listener
		require.NoError(l.t, inNamespace(namespace, func() (err error) {
			listener, err = net.Listen("tcp", fmt.Sprint(":", port))
			return err
		}))
		l.t.Cleanup(func() { _ = listener.Close() })
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				_ = conn.Close()
			}
		}()
	}
}

// run starts a container whose port 80 is open, if it has a network namespace of its own.
func (l *egressLab) run(name, mode string, labels map[string]string, ports ...network.PortBinding) *engine.Container {
	l.t.Helper()
	config := shell("exec sleep 600")
	config.Labels = labels
	c := start(l.t, l.Engine, name, container.CreateRequest{Config: config, HostConfig: &container.HostConfig{
		NetworkMode: container.NetworkMode(mode), PortBindings: network.PortMap{network.MustParsePort("80/tcp"): ports},
	}})
	if namespace := l.Sandbox(new(c.Record())); namespace != "" {
		l.listen(namespace, 80)
	}
	return c
}

func labelled(application, limit string) map[string]string {
	return map[string]string{project.GroupLabel: application, egress.Label: limit}
}

// reaches connects from the container's namespace and cgroup. A connection that hangs fails the test: it has to be refused.
func (l *egressLab) reaches(name, address string) bool {
	l.t.Helper()
	c, err := l.Find(name)
	require.NoError(l.t, err)
	host, port, err := net.SplitHostPort(address)
	require.NoError(l.t, err)
	const script = `for top in /sys/fs/cgroup/unified /sys/fs/cgroup; do [ -e $top/cgroup.procs ] && break; done
		echo $$ >"$top$(sed -n s/^0:://p /proc/$0/cgroup)/cgroup.procs" && exec nsenter -n -t $0 /bin/busybox nc -w 5 $1 $2`
	out, err := exec.Command("sh", "-c", script, strconv.Itoa(c.Record().PID), host, port).CombinedOutput()
	if err != nil {
		require.Regexp(l.t, "refused|unreachable|No route", string(out), "from %s to %s", name, address)
	}
	return err == nil
}

func (l *egressLab) expect(isOpen bool, name string, addresses ...string) {
	l.t.Helper()
	for _, address := range addresses {
		require.Equal(l.t, isOpen, l.reaches(name, address), "from %s to %s", name, address)
	}
}

func (l *egressLab) dials(namespace, address string) bool {
	return inNamespace(namespace, func() error {
		conn, err := net.DialTimeout("tcp", address, 5*time.Second)
		if err == nil {
			err = conn.Close()
		}
		return err
	}) == nil
}

// removeOwnRules does what a container with NET_ADMIN can.
func (l *egressLab) removeOwnRules(c *engine.Container) {
	l.sh("nsenter --net=" + l.Sandbox(new(c.Record())) + " nft delete table inet corebox-egress")
}

func (l *egressLab) restart() {
	require.NoError(l.t, l.Close())
	l.sh("nft flush ruleset")
	l.Engine = enginetest.Open(l.t, l.config)
}

func TestAContainerCannotReadTheMetadataService(t *testing.T) {
	l, limited := newEgressLab(t), labelled("shop", egress.NoMetadata)
	bridged := l.run("bridged", "first", limited)
	l.run("allowed", "first", labelled("shop", ""))
	l.run("on-host", "host", limited)
	asks := map[string]string{egress.MetadataLabel: "true"}
	l.run("plain", "first", nil)
	l.run("plain-on-host", "host", nil)
	l.run("plain-guest", "container:allowed", nil)
	l.run("asks", "first", asks)
	l.run("asks-on-host", "host", asks)
	config := shell("exec sleep 600")
	stored, err := l.CreateMore("stored", container.CreateRequest{Config: config, HostConfig: &container.HostConfig{NetworkMode: "first"}}, engine.More{})
	require.NoError(t, err)
	require.NoError(t, l.Start(stored))
	step, err := l.NewBuildNetwork()
	require.NoError(t, err)
	require.True(t, l.dials(step.Namespace, internet+":80"), "a build step")
	require.False(t, l.dials(step.Namespace, mockedData+":80"), "a build step")
	require.NoError(t, step.Close())
	l.run("on-lan", "lan", limited)
	l.run("guest", "container:allowed", limited)
	check := func() {
		for _, name := range []string{"bridged", "on-host", "guest", "plain", "plain-on-host", "plain-guest"} {
			l.expect(false, name, mockedData+":80", mockedData6+":80")
			l.expect(true, name, mockedData+":53", mockedData6+":53", internet+":80", internet6+":80")
		}
		l.expect(false, "on-lan", mockedData+":80")
		l.expect(true, "on-lan", mockedData+":53")
		for _, name := range []string{"allowed", "asks", "asks-on-host", "stored"} {
			l.expect(true, name, mockedData+":80", mockedData6+":80")
		}
	}
	check()
	l.restart()
	check()

	l.removeOwnRules(bridged)
	l.expect(false, "bridged", mockedData+":80", mockedData6+":80")
	l.sh("nsenter --net=" + l.Sandbox(new(bridged.Record())) + " sh -c 'ip address add 10.88.0.99/24 dev eth0; ip route replace default via 10.88.0.1 src 10.88.0.99'")
	l.expect(false, "bridged", mockedData+":80")
	l.expect(true, "bridged", internet+":80")
	seal, err := ruleset.Load(filepath.Join(l.config.Run, ruleset.EngineSeal))
	require.NoError(t, err)
	require.NoError(t, seal.Check())
	require.Contains(t, fmt.Sprint(seal), "corebox-egress", "for 'nodectl firewall'")
	l.sh("nft flush ruleset")
	l.sh("for try in $(seq 100); do nft list table inet corebox-egress >/dev/null && exit; sleep 0.1; done; false")
	l.expect(false, "on-host", mockedData+":80")

	config = shell("true")
	config.Labels = labelled("shop", "none")
	c, err := l.Create("", container.CreateRequest{Config: config})
	require.NoError(t, err)
	require.ErrorContains(t, l.Start(c), "must be no-metadata or confined")
}

func TestAConfinedContainerReachesOnlyItsApplication(t *testing.T) {
	l, staging := newEgressLab(t), labelled("staging", egress.Confined)
	l.listen("/proc/self/ns/net", 443)
	staging[privateport.DetoursLabel] = "5432-28000-tcp"
	worker := l.run("worker", "first", staging)
	l.run("web", "first", staging, network.PortBinding{HostPort: "8081"})
	l.run("production", "second", labelled("shop", ""), network.PortBinding{HostPort: "8080"}, network.PortBinding{HostIP: privateport.Address(), HostPort: "6379"})
	l.run("neighbour", "first", labelled("shop", ""))
	l.run("on-host", "host", staging)
	l.run("on-lan", "lan", staging)
	l.run("guest", "container:worker", staging)
	const web, web6, neighbour = "10.88.0.3:80", "[fd00:88::3]:80", "10.88.0.4:80"
	elsewhere := []string{internet + ":80", internet6 + ":80", otherNode + ":80", thisNode + ":443", thisNode + ":8080", thisNode + ":6379", "10.88.0.1:8080", "[fd00:88::1]:443"}
	check := func() {
		l.expect(true, "neighbour", elsewhere...)
		l.expect(true, "neighbour", web)
		for _, name := range []string{"worker", "guest", "on-host"} {
			l.expect(false, name, elsewhere...)
			l.expect(false, name, neighbour)
			l.expect(true, name, web, web6)
		}
		l.expect(false, "on-lan", internet+":80")
		require.True(t, l.dials(l.outside, thisNode+":8081"), "a visitor")
		require.True(t, l.dials(l.outside, "[2001:db8::1]:8081"), "a visitor with IPv6")
	}
	check()
	l.restart()
	check()

	l.expect(false, "worker", otherNode+":5432")
	require.NoError(t, confine.Ports{"staging": {{Address: netip.MustParseAddrPort(otherNode + ":28000")}}}.Save(l.root))
	for deadline := time.Now().Add(10 * time.Second); !l.reaches("worker", otherNode+":5432"); {
		require.True(t, time.Now().Before(deadline), "its service on the other node stays closed")
	}
	l.expect(false, "worker", internet+":28000", otherNode+":80")

	worker, err := l.Find(worker.Record().ID)
	require.NoError(t, err)
	require.NoError(t, l.Connect(worker, "second", nil))
	l.expect(false, "worker", "10.88.1.2:80")
	require.NoError(t, l.Disconnect(worker, "second"))
	require.NoError(t, l.Connect(worker, "bridge", &network.EndpointSettings{GwPriority: 1}))
	l.removeOwnRules(worker)
	l.expect(false, "worker", internet+":80", internet6+":80", otherNode+":80", thisNode+":443", "[fd00:88::1]:443")
	require.False(t, l.dials(l.Sandbox(new(worker.Record())), thisNode+":8080")) // with br_netfilter, the kernel does not translate the reset

	require.NoError(t, l.Close())
	l.sh("nft flush ruleset")
	l.expect(false, "web", internet+":80", thisNode+":443")
	l.Engine = enginetest.Open(t, l.config)

	config := shell("true")
	config.Labels = staging
	c, err := l.Create("", container.CreateRequest{Config: config, HostConfig: &container.HostConfig{NetworkMode: "container:production"}})
	require.NoError(t, err)
	require.ErrorContains(t, l.Start(c), "production is none")
}

func TestOnlyTheProxyReachesTheChosenPortOfASite(t *testing.T) {
	l, site := newEgressLab(t), labelled("shop", "")
	site[privateport.SitesLabel] = "80"
	l.run("site", "first", site, network.PortBinding{HostIP: privateport.Address()})
	l.run("ordinary", "first", labelled("shop", ""), network.PortBinding{HostIP: privateport.Address()})
	l.run("stranger", "second", labelled("blog", ""))
	l.run("stranger-on-host", "host", labelled("blog", ""))
	l.run("proxy", "host", labelled(project.ProxyGroup, egress.NoMetadata))
	require.NoError(t, inNamespace(l.outside, func() error { // the other node has the same two ports
		_, err := confine.Limits{Sites: []confine.Site{{Port: 62000}}}.Commit()
		return err
	}))
	check := func() {
		for _, name := range []string{"stranger", "stranger-on-host"} {
			l.expect(false, name, thisNode+":62000", "10.88.0.1:62000", "10.88.1.1:62000", otherNode+":62000", internet+":62000")
			l.expect(true, name, thisNode+":62001", otherNode+":62001")
		}
		l.expect(false, "stranger-on-host", "127.198.19.1:62000", "10.88.0.2:80", "[fd00:88::2]:80")
		l.expect(true, "proxy", "127.198.19.1:62000", otherNode+":62000")
		require.True(t, l.dials("/proc/self/ns/net", thisNode+":62000"), "the node's probe")
		require.True(t, l.dials(l.outside, thisNode+":62000"), "another node's proxy")
	}
	check()
	l.restart()
	check()
}

func TestTheProxyDoesNotReachTheStore(t *testing.T) {
	l := newEgressLab(t)
	l.listen("/proc/thread-self/ns/net", 2379, 8080)
	store := []string{"127.0.0.1:2379", "0.0.0.0:2379", "[::1]:2379", "[::ffff:127.0.0.1]:2379", thisNode + ":2379"}
	l.run("proxy", "host", labelled(project.ProxyGroup, egress.NoMetadata))
	l.run("unlabelled-proxy", "host", map[string]string{project.GroupLabel: project.ProxyGroup})
	l.run("service", "host", labelled("shop", egress.NoMetadata))
	check := func() {
		l.expect(true, "service", store...)
		for _, name := range []string{"proxy", "unlabelled-proxy"} {
			l.expect(false, name, store...)
			l.expect(true, name, "127.0.0.1:8080", internet+":80")
		}
	}
	check()
	require.NoError(t, l.Close())
	l.sh("nft flush ruleset")
	l.Engine = enginetest.Open(t, l.config)
	check()
}
