package engine_test

import (
	"context"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// traces counts what containers need of the machine.
func traces(t *testing.T, c engine.Config) map[string]int {
	t.Helper()
	all := map[string]int{"goroutines": runtime.NumGoroutine()}
	descriptors, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	all["files"] = len(descriptors)
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		t.Fatal(err)
	}
	all["mounts"] = strings.Count(string(mounts), c.Run) + strings.Count(string(mounts), c.Root)
	links, err := netlink.LinkList()
	if err != nil {
		t.Fatal(err)
	}
	all["links"] = len(links)
	rules := &nftables.Conn{}
	chains, err := rules.ListChains()
	if err != nil {
		t.Fatal(err)
	}
	for _, chain := range chains {
		list, err := rules.GetRules(chain.Table, chain)
		if err != nil {
			t.Fatal(err)
		}
		all["rules"] += len(list)
	}
	filepath.WalkDir("/sys/fs/cgroup", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && strings.Contains(path, c.Cgroup) {
			all["cgroups"]++
		}
		return nil
	})
	for _, dir := range []string{"containers", "runtime", "execs"} {
		entries, _ := os.ReadDir(filepath.Join(c.Run, dir)) // made when needed
		all["folders"] += len(entries)
	}
	return all
}

// TestNoTraces runs many containers and looks for what they leave.
func TestNoTraces(t *testing.T) {
	settings := enginetest.Config(t)
	settings.Cgroup = fmt.Sprintf("traces-%d", os.Getpid())
	e := enginetest.Open(t, settings)
	defer e.Close()
	enginetest.Load(t, e)
	once := func(n int) error {
		host := &container.HostConfig{NetworkMode: "none", AutoRemove: n%2 == 0}
		if n%10 == 0 {
			host.NetworkMode, host.Binds = "bridge", []string{fmt.Sprintf("volume%d:/data", n%3)}
			host.PortBindings = network.PortMap{network.MustParsePort("80/tcp"): {{HostIP: netip.MustParseAddr("127.0.0.1")}}}
		}
		c, err := e.Create("", container.CreateRequest{Config: shell(""), HostConfig: host})
		if err != nil {
			return err
		}
		if err := e.Start(c); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if host.AutoRemove {
			_, err := e.Wait(ctx, c, container.WaitConditionRemoved)
			return err
		}
		if _, err := e.Wait(ctx, c, container.WaitConditionNotRunning); err != nil {
			return err
		}
		return e.Remove(c, engine.Removal{})
	}
	if err := once(0); err != nil { // makes what stays
		t.Fatal(err)
	}
	before := traces(t, settings)
	many, ctx := errgroup.WithContext(context.Background())
	many.SetLimit(2 * runtime.GOMAXPROCS(0))
	for n := range manyContainers {
		many.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			return once(n)
		})
	}
	if err := many.Wait(); err != nil {
		t.Fatal(err)
	}
	expectNoTraces(t, settings, before)
}

// expectNoTraces fails if there is more than before.
func expectNoTraces(t *testing.T, settings engine.Config, before map[string]int) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) { // the kernel takes devices and cgroups away when it has time
		after := traces(t, settings)
		left := ""
		for what, n := range after {
			if n > before[what] {
				left += fmt.Sprintf("%d %s, before %d; ", n, what, before[what])
			}
		}
		if left == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(left)
		}
	}
}
