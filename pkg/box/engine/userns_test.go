package engine_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/spec"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestSystemContainerHasUserNamespace(t *testing.T) {
	settings := enginetest.Config(t)
	must(t, os.Chmod(settings.Run, 0o700)) // which its root cannot enter
	e := enginetest.StartWith(t, settings)
	system := func(mode container.UsernsMode) container.CreateRequest {
		return container.CreateRequest{HostConfig: &container.HostConfig{UsernsMode: mode, Annotations: map[string]string{spec.SystemAnnotation: "true"}}}
	}
	const script = `busybox awk '{print $2}' /proc/self/uid_map
		try() { if "$@" 2>/dev/null; then echo yes; else echo no; fi; }
		cat /proc/self/setgroups
		try busybox unshare -U true
		try busybox unshare -m busybox mount -t tmpfs none /tmp
		cd /sys/fs/cgroup; test -e cgroup.procs || cd systemd
		try busybox mkdir service; busybox rmdir service`
	if got, want := output(t, e, script, system("")), "1879048192 allow yes yes yes"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	// So were all system containers of an earlier release.
	if got, want := output(t, e, script, system("host")), "0 allow no no yes"; got != want {
		t.Errorf("with --userns=host: %q, want %q", got, want)
	}

	ask := system("")
	ask.Config = shell("busybox stat -c %u /file /data/file")
	ask.Volumes = map[string]struct{}{"/data": {}}
	c, err := e.Create("", ask)
	must(t, err)
	var given bytes.Buffer
	out := tar.NewWriter(&given)
	must(t, errors.Join(out.WriteHeader(&tar.Header{Name: "file", Uid: 7}), out.WriteHeader(&tar.Header{Name: "data/file", Uid: 7}), out.Close()))
	must(t, e.CopyTo(c, "/", engine.Copy{}, &given))
	if got, _ := follow(t, e, c); strings.Join(strings.Fields(got), " ") != "7 7" {
		t.Errorf("copied files belong to %q", got)
	}
}
