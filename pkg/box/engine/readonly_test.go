package engine_test

import (
	"errors"
	"os"
	"testing"

	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/spec"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestSystemContainerCannotRemountReadOnly(t *testing.T) {
	e := enginetest.Start(t)
	dir := t.TempDir()
	must(t, unix.Mount(dir, dir, "", unix.MS_BIND, ""))
	defer func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) }()
	must(t, errors.Join(unix.Mount("", dir, "", unix.MS_SHARED, ""), os.Mkdir(dir+"/below", 0o755), unix.Mount("none", dir+"/below", "tmpfs", 0, "")))
	must(t, errors.Join(os.WriteFile(dir+"/file", []byte("kept\n"), 0o600), os.WriteFile(dir+"/below/file", []byte("below\n"), 0o666)))

	const script = `cat /dir/file /dir/below/file
		for m in /dir /dir/below /file /volume /writable; do
			if busybox mount -o remount,bind,rw $m 2>/dev/null; then echo $m; fi
		done`
	got := output(t, e, script, container.CreateRequest{HostConfig: &container.HostConfig{
		Annotations: map[string]string{spec.SystemAnnotation: "true"},
		Binds:       []string{dir + ":/dir:ro", dir + "/file:/file:ro", "data:/volume:ro", dir + ":/writable"},
	}})
	if want := "kept below /writable"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	must(t, e.Remove(e.List()[0], engine.Removal{Force: true}))
	if _, err := os.Stat(dir + "/below/file"); err != nil {
		t.Errorf("the host has lost its own mount: %v", err)
	}
}
