package engine_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func (d *daemon) named(name string) *engine.Container {
	c, err := d.Find(name)
	must(d.t, err)
	return c
}

func TestStartIsRetriedUntilTheAddressIsThere(t *testing.T) {
	need.Long(t)
	need.Root(t)
	lo, err := netlink.LinkByName("lo")
	must(t, err)
	lease, err := netlink.ParseAddr("10.26.0.1/32")
	must(t, err)
	must(t, netlink.AddrAdd(lo, lease))
	t.Cleanup(func() { _ = netlink.AddrDel(lo, lease) })
	d := newDaemon(t, enginetest.Config(t))
	for _, name := range []string{"web", "unwanted"} {
		p := newPeer(t, d.Engine, name, container.HostConfig{
			RestartPolicy: container.RestartPolicy{Name: container.RestartPolicyAlways},
			PortBindings:  network.PortMap{network.MustParsePort("80/tcp"): {{HostIP: netip.MustParseAddr("10.26.0.1")}}},
		})
		must(t, d.Stop(p.Container, engine.Halt{Wait: new(time.Duration)}))
	}
	must(t, netlink.AddrDel(lo, lease))
	d.restart()
	web, unwanted := d.named("web"), d.named("unwanted")
	eventually(t, "a second failed start", func() bool {
		r := web.Record()
		return r.Status == container.StateRestarting && r.Restarts > 0 && r.Error != "" && unwanted.Record().Restarts > 0
	})
	must(t, d.Stop(unwanted, engine.Halt{}))
	must(t, netlink.AddrAdd(lo, lease))
	eventually(t, "the start", func() bool { return web.Record().Status == container.StateRunning })
	if r := unwanted.Record(); r.Status != container.StateExited {
		t.Errorf("the container that was stopped is %s", r.Status)
	}
}

func TestNameServersComeLate(t *testing.T) {
	host := filepath.Join(t.TempDir(), "resolv.conf")
	must(t, os.WriteFile(host, nil, 0o600))
	engine.UseHostResolver(t, host)
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "late"})
	file := func(name string) string {
		_, path, _, _ := d.Files(d.named(name).Record().ID)
		return path
	}
	for name, mode := range map[string]container.NetworkMode{"edited": "bridge", "on-bridge": "bridge", "on-host": "host", "on-late": "late"} {
		newPeer(t, d.Engine, name, container.HostConfig{NetworkMode: mode})
	}
	must(t, os.WriteFile(file("edited"), []byte("nameserver 192.0.2.1\n"), 0o644))
	d.restart()
	must(t, os.WriteFile(host, []byte("nameserver 192.0.2.53\nsearch lan.example\n"), 0o600))
	retry(t, func() error {
		if left, _ := filepath.Glob(d.settings.Run + "/containers/*/early-resolv.conf"); len(left) > 0 {
			return fmt.Errorf("still waiting: %v", left)
		}
		for name, want := range map[string]string{
			"edited": "nameserver 192.0.2.1\n", "on-late": "nameserver 127.0.0.11\nsearch lan.example\n",
			"on-bridge": "nameserver 192.0.2.53\nsearch lan.example\n", "on-host": "nameserver 192.0.2.53\nsearch lan.example\n",
		} {
			if got, _ := os.ReadFile(file(name)); !strings.HasPrefix(string(got), want) {
				return fmt.Errorf("%s has %q, want %q", name, got, want)
			}
		}
		return nil
	})
}

func TestHealthOutlivesTheDaemon(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	config := shell("exec sleep 1000")
	config.Healthcheck = &container.HealthConfig{Test: []string{"CMD-SHELL", "test ! -e /probed && touch /probed"}, Interval: time.Hour, StartPeriod: time.Hour, StartInterval: 50 * time.Millisecond}
	c := start(t, d.Engine, "web", container.CreateRequest{Config: config, HostConfig: &container.HostConfig{NetworkMode: "none"}})
	eventually(t, "health", func() bool { return c.Health().Status == container.Healthy })
	d.restart()
	c = d.named("web")
	if h := c.Health(); h.Status != container.Healthy || len(h.Log) == 0 {
		t.Errorf("the next daemon says %+v", h)
	}
	must(t, d.Restart(c, engine.Halt{Wait: new(time.Duration)}))
	if h := c.Health(); h.Status != container.Starting {
		t.Errorf("the next run begins as %s", h.Status)
	}
}

func TestTheDaemonExitsDuringAHealthCheck(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	config := shell("exec sleep 1000")
	config.Healthcheck = &container.HealthConfig{Test: []string{"CMD-SHELL", "touch /probing; exec sleep 1000"}, Interval: 50 * time.Millisecond, Timeout: time.Hour}
	c := start(t, d.Engine, "web", container.CreateRequest{Config: config, HostConfig: &container.HostConfig{NetworkMode: "none"}})
	retry(t, func() error {
		_, err := os.Stat(fmt.Sprintf("/proc/%d/root/probing", c.Record().PID))
		return err
	})
	d.restart()
	if h := d.named("web").Health(); h.Status != container.Starting || len(h.Log) != 0 {
		t.Errorf("the interrupted check counts: %+v", h)
	}
}

func TestPoliciesAfterAShutdown(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	for name, script := range map[string]string{"killed": "trap 'exit 143' TERM", "stopped": "trap 'exit 143' TERM", "graceful": "trap 'exit 0' TERM"} {
		host := &container.HostConfig{NetworkMode: "none", RestartPolicy: container.RestartPolicy{Name: container.RestartPolicyOnFailure}}
		c := start(t, d.Engine, name, container.CreateRequest{Config: shell(script + "; touch /ready; sleep 1000 & wait"), HostConfig: host})
		retry(t, func() error {
			_, err := os.Stat(fmt.Sprintf("/proc/%d/root/ready", c.Record().PID))
			return err
		})
	}
	must(t, d.Stop(d.named("stopped"), engine.Halt{}))
	d.Shutdown()
	d.restart()
	eventually(t, "the start", func() bool { return d.named("killed").Record().Status == container.StateRunning })
	d.restart() // waits for all starts
	for _, name := range []string{"stopped", "graceful"} {
		if status := d.named(name).Record().Status; status != container.StateExited {
			t.Errorf("%s is %s", name, status)
		}
	}
}
