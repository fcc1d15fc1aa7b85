package engine_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/shim"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A daemon is an engine that a test stops and starts. Its containers are removed at the end.
type daemon struct {
	*engine.Engine
	t        *testing.T
	settings engine.Config
}

func newDaemon(t *testing.T, settings engine.Config) *daemon {
	d := &daemon{enginetest.Open(t, settings), t, settings}
	enginetest.Load(t, d.Engine)
	t.Cleanup(func() {
		if d.Context().Err() != nil {
			d.start()
		}
		d.removeAll()
		for _, n := range d.Networks.List() {
			_, _ = d.Networks.Remove(n.ID) // the predefined ones stay
		}
		d.stop()
	})
	return d
}

func (d *daemon) stop()    { must(d.t, d.Close()) }
func (d *daemon) start()   { d.Engine = enginetest.Open(d.t, d.settings) }
func (d *daemon) restart() { d.stop(); d.start() }

func (d *daemon) removeAll() {
	for _, c := range d.List() {
		must(d.t, d.Remove(c, engine.Removal{Force: true, Volumes: true}))
	}
}

func (d *daemon) network(ask network.CreateRequest) *network.Network {
	d.t.Helper()
	n, err := d.Networks.Create(ask)
	must(d.t, err)
	return n
}

// boxnet returns the PID of the daemon's helper, or 0.
func (d *daemon) boxnet() int {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		if line, _ := os.ReadFile(file); strings.HasPrefix(string(line), "boxnet\x00"+d.settings.Run+"/") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			return pid
		}
	}
	return 0
}

func retry(t *testing.T, check func() error) {
	t.Helper()
	err := check()
	for deadline := time.Now().Add(time.Minute); err != nil && time.Now().Before(deadline); err = check() {
		time.Sleep(20 * time.Millisecond)
	}
	must(t, err)
}

// TestDegradedBoxd is the row "boxd" of Degraded modes: without the daemon, containers run,
// resolve each other, serve their ports and write their logs. The next daemon adopts them, and
// applies the restart policies of those that have exited (ADR 29).
func TestDegradedBoxd(t *testing.T) {
	const embedded = "127.0.0.11:53"
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "lan"})
	db := newPeer(t, d.Engine, "db", container.HostConfig{NetworkMode: "lan", PortBindings: publishing("5310")}).serve()
	app := peer{start(t, d.Engine, "app", container.CreateRequest{
		Config: shell("until test -e /go; do sleep 0.05; done; echo without boxd; exec sleep 1000"), HostConfig: &container.HostConfig{NetworkMode: "lan"},
	}), t}
	works := func() (err error) {
		for _, protocol := range []string{"udp", "tcp"} {
			err = errors.Join(err, app.in(asking(protocol, embedded, "db", long)),
				asking(protocol, "127.0.0.1:5310", "any", long)(), asking(protocol, "[::1]:5310", "any", long)())
		}
		return err
	}
	log, _, _, _ := d.Files(app.Record().ID)
	helper := d.boxnet()
	job := newPeer(t, d.Engine, "job", container.HostConfig{NetworkMode: "lan", RestartPolicy: container.RestartPolicy{Name: container.RestartPolicyOnFailure}}).Record()

	d.stop()
	must(t, unix.Kill(job.PID, unix.SIGKILL))
	retry(t, func() error {
		_, err := shim.ReadEnd(filepath.Join(d.settings.Run, "containers", job.ID))
		return err
	})
	must(t, works())
	must(t, os.WriteFile(fmt.Sprintf("/proc/%d/root/go", app.Record().PID), nil, 0o600))
	retry(t, func() error {
		if text, _ := os.ReadFile(log); !strings.Contains(string(text), "without boxd") {
			return fmt.Errorf("the log holds %q", text)
		}
		return nil
	})

	d.start()
	must(t, works())
	adopted, err := d.Find("db")
	must(t, err)
	if adopted.Record().PID != db.Record().PID || helper == 0 || d.boxnet() != helper {
		t.Fatalf("the container or boxnet (%d) was restarted", helper)
	}
	restarted, err := d.Find("job")
	must(t, err)
	retry(t, func() error {
		if r := restarted.Record(); !r.Running() || r.Restarts != 1 {
			return fmt.Errorf("the container that exited is %s after %d restarts", r.Status, r.Restarts)
		}
		return nil
	})
	must(t, peer{restarted, t}.in(asking("udp", embedded, "db", long)))
	must(t, d.Rename(adopted, "renamed"))
	must(t, app.in(asking("udp", embedded, "renamed", long)))
	must(t, d.Rename(adopted, "db"))

	must(t, unix.Kill(helper, unix.SIGKILL))
	retry(t, func() error {
		if d.boxnet() == helper {
			return errors.New("boxnet is still there")
		}
		return works()
	})

	d.removeAll()
	must(t, serveNames(t, "[::]:5310")) // the port is free
	d.stop()
	retry(t, func() error {
		if d.boxnet() != 0 {
			return errors.New("boxnet stays without containers and without boxd")
		}
		return nil
	})
}

// neighbour makes a host at 10.N.0.2 and fd00:N::2, on a link of its own to this one.
func neighbour(t *testing.T, e *engine.Engine, n int) peer {
	p := newPeer(t, e, "", container.HostConfig{NetworkMode: "none"})
	near := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: fmt.Sprint("link", n)}, PeerName: "far", PeerNamespace: netlink.NsPid(p.Record().PID)}
	must(t, netlink.LinkAdd(near))
	t.Cleanup(func() { _ = netlink.LinkDel(near) })
	configure := func(name string, host int) error {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		for _, format := range []string{"10.%d.0.%d/24", "fd00:%d::%d/64"} {
			address, _ := netlink.ParseAddr(fmt.Sprintf(format, n, host))
			address.Flags = unix.IFA_F_NODAD
			err = errors.Join(err, netlink.AddrAdd(link, address))
		}
		return errors.Join(err, netlink.LinkSetUp(link))
	}
	must(t, configure(near.Name, 1))
	must(t, p.in(func() error {
		return errors.Join(configure("far", 2),
			netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(fmt.Sprintf("10.%d.0.1", n))}), netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(fmt.Sprintf("fd00:%d::1", n))}))
	}))
	return p
}

func setForwarding(t *testing.T, value string) {
	for _, name := range []string{"ipv4/ip_forward", "ipv6/conf/all/forwarding"} {
		must(t, os.WriteFile("/proc/sys/net/"+name, []byte(value), 0))
	}
}

func TestHostDoesNotBecomeRouter(t *testing.T) {
	need.Long(t)
	need.Root(t)
	setForwarding(t, "0")
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "six", EnableIPv6: new(true)})
	neighbour(t, d.Engine, 8).serve()
	outer := neighbour(t, d.Engine, 9)
	inside := newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: "six", PortBindings: publishing("5311")}).serve()
	newPeer(t, d.Engine, "", container.HostConfig{PortBindings: publishing("5312")}).serve()
	expect := func(routed bool) {
		t.Helper()
		for _, inner := range []string{"10.8.0.2:53", "[fd00:8::2]:53"} {
			must(t, inside.in(asking("tcp", inner, "any", long)))
			if routed {
				must(t, outer.in(asking("tcp", inner, "any", long)))
			} else if outer.in(asking("udp", inner, "any", brief)) == nil {
				t.Errorf("the host routes to %s", inner)
			}
		}
	}
	expect(false)
	// fd00:8::1 is not the address that the host would answer from by itself.
	for _, port := range []string{"10.9.0.1:5311", "[fd00:9::1]:5311", "[fd00:9::1]:5312", "[fd00:8::1]:5312", "[::1]:5311"} {
		for _, protocol := range []string{"tcp", "udp"} {
			if ask := asking(protocol, port, "any", long); strings.HasPrefix(port, "[::1]") {
				must(t, ask())
			} else {
				must(t, outer.in(ask))
			}
		}
	}
	d.restart() // forwarding is on now, but still only for containers
	expect(false)
	d.settings.Network.Routing = true
	d.restart()
	expect(true)
	d.settings.Network.Routing = false // as on a host that was a router before boxd
	d.restart()
	expect(true)
}

func TestIPv6PortIsTaken(t *testing.T) {
	e := enginetest.Start(t)
	taken, err := net.Listen("tcp6", "[::]:5320")
	must(t, err)
	defer func() { _ = taken.Close() }()
	port := network.MustParsePort("53/tcp")
	c, err := e.Create("", container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{PortBindings: network.PortMap{port: {{HostPort: "5320"}}}}})
	must(t, err)
	if err := e.Start(c); err == nil || !strings.Contains(err.Error(), "port is already allocated") {
		t.Errorf("a port in use: %v", err)
	}
	p := newPeer(t, e, "", container.HostConfig{PortBindings: network.PortMap{port: {{HostPort: "5320-5321"}, {HostIP: netip.IPv6Loopback()}}}}).serve()
	got := p.Record().Ports[port]
	if len(got) != 3 || fmt.Sprint(got[:2]) != "[{0.0.0.0 5321} {:: 5321}]" {
		t.Fatalf("published at %v", got)
	}
	must(t, asking("tcp", "[::1]:"+got[2].HostPort, "any", long)())
}
