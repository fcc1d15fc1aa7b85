package engine_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// TestInherited looks for what a process must not have from its shim, and at the cgroups that it sees.
func TestInherited(t *testing.T) {
	e := enginetest.Start(t)
	for script, want := range map[string]string{
		"exec cat /proc/self/timerslack_ns":                                                         "50000\n",
		"echo $GOMAXPROCS; exec ls /proc/self/fd":                                                   "\n0\n1\n2\n3\n",
		"cd /sys/fs/cgroup; cd pids 2>&-; cat pids.max; exec 2>&-; echo 99 >pids.max; cat pids.max": "77\n77\n",
	} {
		host := &container.HostConfig{Resources: container.Resources{PidsLimit: new(int64(77))}}
		if _, got, _ := run(t, e, container.CreateRequest{Config: shell(script), HostConfig: host}); got != want {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}
}

// onBusybox returns the ID of an image with more layers.
func onBusybox(t *testing.T, e *engine.Engine, archives ...[]byte) string {
	t.Helper()
	base, err := e.Images.Find("busybox")
	must(t, err)
	layers, err := e.Images.Layers(base)
	must(t, err)
	for _, archive := range archives {
		digest, err := e.Images.Blobs.Put(archive)
		must(t, err)
		layers = append(layers, v1.Descriptor{Digest: digest})
		base.Config.RootFS.DiffIDs = append(base.Config.RootFS.DiffIDs, digest)
	}
	made, err := e.Images.Compose(t.Context(), base.Config, layers, "")
	must(t, err)
	return made.ID.String()
}

// TestLayerTwice runs an image as BuildKit makes many: its empty layers are all the same.
func TestLayerTwice(t *testing.T) {
	e := enginetest.Start(t)
	one, two := imagetest.Layer(t, map[string]string{"file": "one"}), imagetest.Layer(t, map[string]string{"file": "two"})
	config := shell("cat /file")
	config.Image = onBusybox(t, e, one, two, one)
	if _, got, _ := run(t, e, container.CreateRequest{Config: config}); got != "one" {
		t.Errorf("the file holds %q", got)
	}
}

// TestDeviceInImage has a device for a list of groups. The engine, which no cgroup holds back, must not open it.
func TestDeviceInImage(t *testing.T) {
	e := enginetest.Start(t)
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	must(t, w.WriteHeader(&tar.Header{Typeflag: tar.TypeChar, Name: "etc/group", Mode: 0o666, Devmajor: 1, Devminor: 5}))
	must(t, w.Close())
	config := shell("")
	config.Image = onBusybox(t, e, layer.Bytes())
	c, err := e.Create("", container.CreateRequest{Config: config})
	must(t, err)
	root, unmount, err := e.Mount(c)
	must(t, err)
	defer unmount()
	must(t, unix.Access(root+"/etc/group", 0))
	if content := engine.ReadInside(root, "/etc/group"); content != nil {
		t.Errorf("the engine has read %.50q", content)
	}
}

func TestExecsAreForgotten(t *testing.T) {
	e := enginetest.Start(t)
	c := newPeer(t, e, "", container.HostConfig{}).Container
	x, err := e.Exec(c, container.ExecCreateRequest{Cmd: []string{"true"}})
	must(t, err)
	must(t, e.Remove(c, engine.Removal{Force: true}))
	if _, err := e.FindExec(x.ID); !errdefs.IsNotFound(err) {
		t.Errorf("an exec has outlasted its container: %v", err)
	}
	if err := e.Start(c); !errdefs.IsNotFound(err) {
		t.Errorf("the start of a container that was removed: %v", err)
	}
}

// TestFollowRotation follows a log that is put aside faster than it is read.
func TestFollowRotation(t *testing.T) {
	e := enginetest.Start(t)
	log := container.LogConfig{Config: map[string]string{"max-size": "50k", "max-file": "50"}}
	c := start(t, e, "", container.CreateRequest{Config: shell("sleep 0.2; busybox seq 20000"), HostConfig: &container.HostConfig{LogConfig: log}})
	n := 0
	must(t, e.Logs(t.Context(), c, engine.LogQuery{Tail: -1, Follow: true}, func(l engine.Line) error {
		if n++; l.Log != fmt.Sprintln(n) {
			return fmt.Errorf("line %d is %q", n, l.Log)
		}
		return nil
	}))
	if n != 20000 {
		t.Errorf("%d of 20000 lines", n)
	}
}

func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !is(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("never: " + what)
		}
	}
}

func TestChildKilledForMemory(t *testing.T) {
	e := enginetest.Start(t)
	host := &container.HostConfig{Resources: container.Resources{Memory: 128 << 20, MemorySwap: 128 << 20}}
	c := start(t, e, "", container.CreateRequest{Config: shell("busybox dd if=/dev/zero of=/dev/null bs=300M count=1; sleep 1000"), HostConfig: host})
	eventually(t, "told of the kill while the container runs", func() bool { r := c.Record(); return r.OOMKilled && r.Running() })
}

func TestKillRestarting(t *testing.T) {
	e := enginetest.Start(t)
	c := start(t, e, "", container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{RestartPolicy: container.RestartPolicy{Name: "always"}}})
	eventually(t, "restarting", func() bool { r := c.Record(); return r.Restarts > 3 && r.Status == container.StateRestarting })
	must(t, e.Kill(c, unix.SIGKILL))
	if status := c.Record().Status; status != container.StateExited {
		t.Errorf("it is %s", status)
	}
}
