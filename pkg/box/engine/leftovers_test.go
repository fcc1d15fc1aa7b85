package engine_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// obstruct makes a directory that cannot be removed until the returned function is called.
func obstruct(t *testing.T, dir string) (release func()) {
	t.Helper()
	busy := filepath.Join(dir, "busy")
	must(t, os.MkdirAll(busy, 0o700))
	must(t, unix.Mount("none", busy, "tmpfs", 0, ""))
	release = func() { _ = unix.Unmount(busy, unix.MNT_DETACH) } // the second time it is not mounted
	t.Cleanup(release)
	return release
}

func TestLeftoversDoNotStopTheEngine(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	exited, err := d.Create("", container.CreateRequest{Config: shell("true"), HostConfig: &container.HostConfig{NetworkMode: "none"}})
	must(t, err)
	follow(t, d.Engine, exited)
	d.stop()
	run, root, unnoted := d.settings.Run, d.settings.Root, engine.NewID()
	retried := map[string]string{
		"container " + exited.Record().ID: filepath.Join(run, "containers", exited.Record().ID),
		"container " + unnoted:            filepath.Join(run, "containers", unnoted),
		"exec old":                        filepath.Join(run, "execs", "old"),
		"removed volumes":                 filepath.Join(root, "volumes", ".removing-1"),
	}
	var releases []func()
	for _, dir := range retried {
		releases = append(releases, obstruct(t, dir))
	}
	releaseLayer := obstruct(t, filepath.Join(root, "images", "layers", ".new-1"))

	d.start()
	warnings := strings.Join(d.Warnings(), "\n")
	for what := range retried {
		if !strings.Contains(warnings, "cannot clean up "+what+" yet") {
			t.Errorf("no warning names %s:\n%s", what, warnings)
		}
	}
	if !strings.Contains(warnings, "unused image data") {
		t.Errorf("no warning names the layer:\n%s", warnings)
	}
	enginetest.Load(t, d.Engine) // which sweeps the layers
	if got := output(t, d.Engine, "echo serving", container.CreateRequest{HostConfig: &container.HostConfig{NetworkMode: "none"}}); got != "serving" {
		t.Errorf("a new container printed %q", got)
	}

	for _, release := range append(releases, releaseLayer) {
		release()
	}
	enginetest.Load(t, d.Engine)
	retry(t, func() error {
		if left := d.Warnings(); len(left) > 0 {
			return fmt.Errorf("still warns: %q", left)
		}
		return nil
	})
	for _, dir := range retried {
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%s is still there", dir)
		}
	}
}

func TestAutoRemovalOutlivesTheDaemon(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	create := func(name string) *engine.Container {
		c, err := d.Create(name, container.CreateRequest{Config: shell("true"), HostConfig: &container.HostConfig{NetworkMode: "none", AutoRemove: true}})
		must(t, err)
		return c
	}
	create("unstarted")
	c := create("brief")
	release := obstruct(t, filepath.Join(d.settings.Root, "containers", c.Record().ID)) // as if the daemon died first
	must(t, d.Start(c))
	retry(t, func() error {
		if !strings.Contains(strings.Join(d.Warnings(), "\n"), "the exited container "+c.Record().ID) {
			return errors.New("no warning says that the removal has failed")
		}
		return nil
	})
	d.stop()
	release()
	d.start()
	retry(t, func() error {
		if _, err := d.Find("brief"); err == nil {
			return errors.New("the exited container is still there")
		}
		return nil
	})
	d.named("unstarted")
}

func TestLowPortsInUserNamespace(t *testing.T) {
	settings := enginetest.Config(t)
	settings.Users = &engine.UserRange{First: 200000, Size: 65536}
	e := enginetest.StartWith(t, settings)
	for _, host := range []container.HostConfig{
		{}, {NetworkMode: "none"},
		{NetworkMode: container.NetworkMode("container:" + newPeer(t, e, "", container.HostConfig{}).Record().ID)},
	} {
		ask := container.CreateRequest{Config: shell("httpd -p 80 -h /bin && cat /proc/sys/net/ipv4/ping_group_range"), HostConfig: &host}
		ask.User = "1000"
		c, err := e.Create("", ask)
		must(t, err)
		if got, _ := follow(t, e, c); got != "0\t65535\n" {
			t.Errorf("with the network %q: %q", host.NetworkMode, got)
		}
	}
	own := &container.HostConfig{Sysctls: map[string]string{"net.ipv4.ip_unprivileged_port_start": "500"}}
	if got := output(t, e, "cat /proc/sys/net/ipv4/ip_unprivileged_port_start", container.CreateRequest{HostConfig: own}); got != "500" {
		t.Errorf("the container's own setting became %s", got)
	}
}
