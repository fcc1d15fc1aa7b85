package move_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/move"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// create makes a container with a volume at /data that nobody has named.
func create(t *testing.T, m *move.Mover, name, script string, host container.HostConfig) *engine.Container {
	t.Helper()
	host.NetworkMode = "none"
	c, err := m.Engine.Create(name, container.CreateRequest{
		Config: &container.Config{Image: "busybox", Cmd: []string{"sh", "-ec", script}, Volumes: map[string]struct{}{"/data": {}}}, HostConfig: &host,
	})
	must(t, err)
	return c
}

// exitCode runs a container to its end.
func exitCode(t *testing.T, m *move.Mover, name string) int {
	t.Helper()
	c, err := m.Engine.Find(name)
	must(t, err)
	must(t, m.Engine.Start(c))
	code, err := m.Engine.Wait(t.Context(), c, container.WaitConditionNotRunning)
	must(t, err)
	return code
}

// TestRefused wants the container and its volume to stay.
func TestRefused(t *testing.T) {
	here, there := &move.Mover{Engine: enginetest.Start(t)}, &move.Mover{Engine: enginetest.Start(t)}
	create(t, here, "plain", "", container.HostConfig{})
	create(t, here, "bound", "", container.HostConfig{Binds: []string{t.TempDir() + "/missing:/srv"}})
	create(t, here, "beside", "", container.HostConfig{PidMode: "container:plain"})
	create(t, here, "device", "", container.HostConfig{Resources: container.Resources{Devices: []container.DeviceMapping{{PathOnHost: "/dev/missing"}}}})
	for _, test := range []struct {
		name  string
		to    *move.Mover
		order move.Order
		want  string
	}{
		{"plain", here, move.Order{}, "has plain already"},
		{"plain", there, move.Order{Copy: true, Name: "a/b"}, "Invalid container name"},
		{"bound", there, move.Order{}, "are not migrated"},
		{"beside", there, move.Order{}, "migrate that one first"},
		{"device", there, move.Order{}, "no device /dev/missing"},
	} {
		if err := send(t, here, test.to, test.name, test.order, 0); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
		c, err := here.Engine.Find(test.name)
		must(t, err)
		mounts := c.Record().Mounts
		if _, err := here.Engine.Volumes.Find(mounts[len(mounts)-1].Name); err != nil || len(there.Engine.List()) > 0 {
			t.Errorf("%s: its volume: %v; %d containers are over there", test.name, err, len(there.Engine.List()))
		}
	}
}

// TestBackToStale moves a container back to a machine that has never heard of its arrival, and so
// still has the old one.
func TestBackToStale(t *testing.T) {
	here, there := &move.Mover{Engine: enginetest.Start(t)}, &move.Mover{Engine: enginetest.Start(t)}
	create(t, here, "web", "", container.HostConfig{})
	for at := 1; len(there.Engine.List()) == 0; at++ {
		if err := send(t, here, there, "web", move.Order{To: "there"}, at); err == nil || at == 100 {
			t.Fatalf("no cut left it on both sides: %v", err)
		}
	}
	if err := send(t, there, here, "web", move.Order{To: "here"}, 0); err == nil || len(there.Engine.List()) == 0 {
		t.Errorf("the newer one was given up for the old one: %v", err)
	}
}

// TestFiles copies a container with users of its own twice, and then moves it. Each finds its files.
func TestFiles(t *testing.T) {
	settings := enginetest.Config(t)
	settings.Users = &engine.UserRange{First: 100000, Size: 65536}
	must(t, os.Chmod(filepath.Dir(settings.Root), 0o711))
	here, there := &move.Mover{Engine: enginetest.StartWith(t, settings)}, &move.Mover{Engine: enginetest.Start(t)}
	c := create(t, here, "web", `if test -e /bin/nc; then
			touch /own /data/file; busybox chown 5:6 /own /data /data/file; busybox chmod 750 /own /data /data/file; busybox rm /bin/nc; exit 10
		fi
		test "$(busybox stat -c %u:%g:%a /own /data /data/file | busybox uniq)" = 5:6:750`, container.HostConfig{})
	if code := exitCode(t, here, "web"); code != 10 {
		t.Fatalf("it ended with %d", code)
	}
	_, own := here.Engine.Folders(c.Record().ID)
	for _, dir := range []string{own, c.Record().Mounts[0].Source} {
		must(t, syscall.Mknod(dir+"/socket", syscall.S_IFSOCK, 0))
	}
	for _, order := range []move.Order{{Copy: true, Name: "first"}, {Copy: true, Name: "second"}, {Name: "web"}} {
		must(t, send(t, here, there, "web", order, 0))
		if code := exitCode(t, there, order.Name); code != 0 {
			t.Errorf("%s ended with %d", order.Name, code)
		}
	}
}
