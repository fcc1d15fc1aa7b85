package engine_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestEmptySubpathIsFilled(t *testing.T) {
	e := enginetest.Start(t)
	v, err := e.Volumes.Create("data", nil, nil)
	must(t, err)
	must(t, os.Mkdir(filepath.Join(v.Mountpoint, "part"), 0o755))
	mounts := []mount.Mount{{Type: mount.TypeVolume, Source: "data", Target: "/bin", VolumeOptions: &mount.VolumeOptions{Subpath: "part"}}}
	run(t, e, container.CreateRequest{Config: shell("true"), HostConfig: &container.HostConfig{NetworkMode: "none", Mounts: mounts}})
	_, err = os.Stat(filepath.Join(v.Mountpoint, "part/busybox"))
	must(t, err)
}
