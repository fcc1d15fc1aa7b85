package engine_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// TestRemappedUsers runs a container whose root is nobody outside. Its files have the owners that
// it sees wherever they leave it or come in.
func TestRemappedUsers(t *testing.T) {
	settings := enginetest.Config(t)
	settings.Users = &engine.UserRange{First: 100000, Size: 65536}
	if err := os.Chmod(filepath.Dir(settings.Root), 0o711); err != nil { // or its root does not find its files
		t.Fatal(err)
	}
	e := enginetest.Open(t, settings)
	enginetest.Load(t, e)

	config := shell("busybox awk '{print $2}' /proc/self/uid_map; busybox chown 5:6 /data; echo x >/made; busybox chown 5:6 /made; busybox stat -c %u:%g /given /bin/busybox; echo ::2 x >>/etc/hosts && busybox stat -c %u /etc/hosts")
	config.Volumes = map[string]struct{}{"/data": {}}
	c, err := e.Create("", container.CreateRequest{Config: config, HostConfig: &container.HostConfig{NetworkMode: "none"}})
	if err != nil {
		t.Fatal(err)
	}
	var given bytes.Buffer
	out := tar.NewWriter(&given)
	if err := errors.Join(out.WriteHeader(&tar.Header{Name: "given", Uid: 7, Gid: 8}), out.Close(), e.CopyTo(c, "/", engine.Copy{}, &given)); err != nil {
		t.Fatal(err)
	}
	output, _ := follow(t, e, c)
	if want := "100000\n7:8\n0:0\n0\n"; output != want {
		t.Errorf("the container prints %q, want %q", output, want)
	}

	owners := func(r io.Reader) map[string]int {
		all := map[string]int{}
		for in := tar.NewReader(r); ; {
			h, err := in.Next()
			if err != nil {
				return all
			}
			all[strings.TrimSuffix(h.Name, "/")] = h.Uid
		}
	}
	var export, copied bytes.Buffer
	if err := errors.Join(e.Export(c, &export), e.CopyFrom(c, "/made", func(container.PathStat) {}, &copied)); err != nil {
		t.Fatal(err)
	}
	defer e.Images.Write()()
	layer, _, err := e.Commit(context.Background(), c, false)
	if err != nil {
		t.Fatal(err)
	}
	committed, err := e.Images.Blobs.Open(layer)
	if err != nil {
		t.Fatal(err)
	}
	defer committed.Close()
	for where, files := range map[string]map[string]int{"an export": owners(&export), "a copy": owners(&copied), "an image": owners(committed)} {
		if uid, ok := files["made"]; !ok || uid != 5 {
			t.Errorf("in %s the file belongs to %d, want 5: %v", where, uid, files)
		}
	}

	for _, host := range []container.HostConfig{{Privileged: true}, {NetworkMode: "host"}, {PidMode: "host"}} {
		if _, err := e.Create("", container.CreateRequest{Config: shell(""), HostConfig: &host}); err == nil {
			t.Errorf("a container with its own users got %+v", host)
		}
	}
}
