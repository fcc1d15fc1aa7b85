package engine_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestMain(m *testing.M) {
	if os.Args[0] == "busy" {
		fmt.Fprintln(os.Stderr, busy(os.Args[1], os.Args[2], os.Args[3]))
		os.Exit(1)
	}
	enginetest.Main(m)
}

func shell(script string) *container.Config {
	return &container.Config{Image: "busybox", Cmd: []string{"/bin/busybox", "sh", "-c", script}}
}

// run creates, attaches, starts and waits, and returns all output.
func run(t *testing.T, e *engine.Engine, ask container.CreateRequest) (c *engine.Container, output string, code int) {
	t.Helper()
	if ask.HostConfig == nil {
		ask.HostConfig = &container.HostConfig{}
	}
	ask.HostConfig.NetworkMode = "none"
	c, err := e.Create("", ask)
	if err != nil {
		t.Fatal(err)
	}
	output, code = follow(t, e, c)
	return c, output, code
}

// follow attaches to a container, starts it and waits, and returns all output.
func follow(t *testing.T, e *engine.Engine, c *engine.Container) (output string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	expected, printed := e.Expect(c), make(chan string, 1)
	go func() {
		var all bytes.Buffer
		defer func() { printed <- all.String() }()
		streams, err := expected(ctx)
		if err != nil {
			return
		}
		defer streams.Close()
		for {
			_, content, err := streams.Next(nil)
			if err != nil {
				return
			}
			all.Write(content)
		}
	}()
	if err := e.Start(c); err != nil {
		t.Fatal(err)
	}
	code, err := e.Wait(ctx, c, container.WaitConditionNotRunning)
	if err != nil {
		t.Fatal(err)
	}
	return <-printed, code
}

func TestRun(t *testing.T) {
	e := enginetest.Start(t)
	for _, test := range []struct {
		name string
		ask  container.CreateRequest
		want string
		code int
	}{
		{"output and exit code", container.CreateRequest{Config: shell("echo $FROM; exit 3")}, "image\n", 3},
		{"user", container.CreateRequest{Config: &container.Config{Image: "busybox", User: "me", Cmd: []string{"/bin/busybox", "sh", "-c", "busybox id -u; echo $HOME"}}}, "7\n/home/me\n", 0},
		{"terminal", container.CreateRequest{Config: &container.Config{Image: "busybox", Tty: true, Cmd: []string{"/bin/busybox", "tty"}}}, "/dev/pts/0\r\n", 0},
		{"terminal closed and opened again", container.CreateRequest{Config: &container.Config{Image: "busybox", Tty: true, Cmd: []string{"/bin/busybox", "sh", "-c", "exec <&- >&- 2>&-; sleep 0.2; echo back >/dev/console"}}}, "back\r\n", 0},
		{"read-only", container.CreateRequest{Config: shell("busybox touch /x"), HostConfig: &container.HostConfig{ReadonlyRootfs: true}}, "touch: /x: Read-only file system\n", 1},
		{"an image's folder", container.CreateRequest{Config: shell("exec 2>&1; busybox ls /x; busybox touch /x/y"), HostConfig: &container.HostConfig{
			Mounts: []mount.Mount{{Type: mount.TypeImage, Source: "busybox", Target: "/x", ImageOptions: &mount.ImageOptions{Subpath: "etc"}}},
		}}, "passwd\ntouch: /x/y: Read-only file system\n", 1},
		{"folders of two images", container.CreateRequest{Config: shell("busybox ls /a/b/passwd /a.b/sh"), HostConfig: &container.HostConfig{
			Mounts: []mount.Mount{
				{Type: mount.TypeImage, Source: "busybox", Target: "/a/b", ImageOptions: &mount.ImageOptions{Subpath: "etc"}},
				{Type: mount.TypeImage, Source: "busybox", Target: "/a.b", ImageOptions: &mount.ImageOptions{Subpath: "bin"}},
			},
		}}, "/a.b/sh\n/a/b/passwd\n", 0},
		{"a file of an image", container.CreateRequest{Config: shell("busybox tail -n 1 /x; touch /x 2>&1"), HostConfig: &container.HostConfig{
			Mounts: []mount.Mount{{Type: mount.TypeImage, Source: "busybox", Target: "/x", ImageOptions: &mount.ImageOptions{Subpath: "etc/passwd"}}},
		}}, "me:x:7:8::/home/me:/bin/sh\ntouch: /x: Read-only file system\n", 1},
		{"hostname", container.CreateRequest{Config: &container.Config{Image: "busybox", Hostname: "here", Cmd: []string{"/bin/busybox", "hostname"}}}, "here\n", 0},
		{"memory", container.CreateRequest{Config: shell("x=a; while :; do x=$x$x; done"), HostConfig: &container.HostConfig{Resources: container.Resources{Memory: 128 << 20}}}, "", 137},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, got, code := run(t, e, test.ask)
			if got != test.want || code != test.code {
				t.Errorf("printed %q and ended with %d; want %q and %d", got, code, test.want, test.code)
			}
			if r := c.Record(); r.OOMKilled != (test.name == "memory") {
				t.Errorf("killed for memory: %v", r.OOMKilled)
			}
		})
	}
}

func TestBadRequests(t *testing.T) {
	e := enginetest.Start(t)
	for _, test := range []struct {
		ask  container.CreateRequest
		kind func(error) bool
		want string
	}{
		{container.CreateRequest{Config: &container.Config{Image: "other"}}, errdefs.IsNotFound, "No such image: other:latest"},
		{container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{CapAdd: []string{"FLY"}}}, errdefs.IsInvalidArgument, `invalid CapAdd: unknown capability: "CAP_FLY"`},
		{container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{Binds: []string{"/tmp:x"}}}, errdefs.IsInvalidArgument, "must be absolute"},
		{container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{StorageOpt: map[string]string{"color": "red"}}}, errdefs.IsInvalidArgument, "unknown storage option color"},
		{container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{StorageOpt: map[string]string{"size": "large"}}}, errdefs.IsInvalidArgument, "invalid size"},
		{container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{VolumesFrom: []string{"other"}}}, errdefs.IsInvalidArgument, "No such container: other"},
		{container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{Links: []string{"other"}}}, errdefs.IsInvalidArgument, "could not get container for other"},
		{container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{PidMode: "container:other"}}, errdefs.IsInvalidArgument, "No such container: other"},
	} {
		_, err := e.Create("", test.ask)
		if err == nil || !test.kind(err) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
	c, err := e.Create("taken", container.CreateRequest{Config: &container.Config{Image: "busybox", Cmd: []string{"/missing"}}, HostConfig: &container.HostConfig{NetworkMode: "none"}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := e.Create("taken", container.CreateRequest{Config: shell("")}); !errdefs.IsConflict(err) {
		t.Errorf("a second container of the same name: %v", err)
	}
	if err := e.Start(c); !errdefs.IsInvalidArgument(err) {
		t.Errorf("a program that is not there: %v", err)
	}
	if r := c.Record(); r.ExitCode != 127 || r.Running() {
		t.Errorf("afterwards it is %s with exit code %d", r.Status, r.ExitCode)
	}
}

// TestRemoveRestarting removes containers that end and start again all the time.
func TestRemoveRestarting(t *testing.T) {
	e := enginetest.Start(t)
	for range 10 {
		c, err := e.Create("", container.CreateRequest{Config: shell("exit 1"), HostConfig: &container.HostConfig{NetworkMode: "none", RestartPolicy: container.RestartPolicy{Name: "always"}}})
		if err != nil {
			t.Fatal(err)
		}
		if err := e.Start(c); err != nil {
			t.Fatal(err)
		}
		if err := e.Remove(c, engine.Removal{Force: true}); err != nil {
			t.Fatal(err)
		}
	}
	if left := e.List(); len(left) > 0 {
		t.Errorf("%d are still there", len(left))
	}
}

// TestCopyFrom looks which names an archive has for a path that ends in "/" or "/.".
func TestCopyFrom(t *testing.T) {
	e := enginetest.Start(t)
	c, _, _ := run(t, e, container.CreateRequest{Config: shell("busybox mkdir -p /a/b; busybox touch /a/b/f; busybox ln -s b /a/link")})
	for path, want := range map[string]string{
		"a/b": "b/ b/f", "/a/b/": "b/ b/f", "/a/b/.": "./ ./f", "/a/link": "link", "/a/link/": "link/ link/f", "/a/link/.": "./ ./f", "/a/b/f": "f",
	} {
		var packed bytes.Buffer
		if err := e.CopyFrom(c, path, func(container.PathStat) {}, &packed); err != nil {
			t.Errorf("%s: %v", path, err)
			continue
		}
		var names []string
		for members := tar.NewReader(&packed); ; {
			h, err := members.Next()
			if err != nil {
				break
			}
			names = append(names, h.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
	if err := e.CopyFrom(c, "/missing", nil, nil); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}

// TestEngineStops looks whether containers live without their engine.
func TestEngineStops(t *testing.T) {
	settings := enginetest.Config(t)
	e := enginetest.Open(t, settings)
	enginetest.Load(t, e)
	none := &container.HostConfig{NetworkMode: "none"}
	stays, err := e.Create("stays", container.CreateRequest{Config: shell("busybox sleep 1000"), HostConfig: none})
	if err != nil {
		t.Fatal(err)
	}
	ends, err := e.Create("ends", container.CreateRequest{Config: shell("busybox sleep 0.2; exit 5"), HostConfig: none})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []*engine.Container{stays, ends} {
		if err := e.Start(c); err != nil {
			t.Fatal(err)
		}
	}
	pid, shim := stays.Record().PID, ends.Record().Shim
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if p, err := os.FindProcess(shim); err == nil {
		p.Wait() // while there is no engine
	}
	e = enginetest.Open(t, settings)
	defer e.Close()
	if stays, err = e.Find("stays"); err != nil || stays.Record().PID != pid {
		t.Fatalf("the new engine knows %+v, %v", stays, err)
	}
	if ends, err = e.Find("ends"); err != nil {
		t.Fatal(err)
	}
	if code, err := e.Wait(context.Background(), ends, container.WaitConditionNotRunning); code != 5 || err != nil {
		t.Errorf("exit code %d, %v", code, err)
	}
	if err := e.Remove(stays, engine.Removal{}); !errdefs.IsConflict(err) {
		t.Errorf("a running container was removed: %v", err)
	}
	none0 := time.Duration(0)
	if err := e.Stop(stays, engine.Halt{Wait: &none0}); err != nil {
		t.Error(err)
	}
	for _, c := range []*engine.Container{stays, ends} {
		if err := e.Remove(c, engine.Removal{}); err != nil {
			t.Error(err)
		}
	}
}
