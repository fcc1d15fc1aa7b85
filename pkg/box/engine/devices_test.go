package engine_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

const gpuSpec = `cdiVersion: "0.6.0"
kind: nvidia.com/gpu
containerEdits:
  mounts: [{hostPath: %q, containerPath: /driver, options: [bind, ro]}]
devices:
- {name: "0", containerEdits: {env: [GPU=0], deviceNodes: [{path: /dev/gpu0, hostPath: /dev/zero}]}}
- {name: "1", containerEdits: {env: [GPU=1], deviceNodes: [{path: /dev/gpu1, hostPath: /dev/zero}]}}
- {name: all, containerEdits: {env: [GPU=all], deviceNodes: [{path: /dev/gpu0, hostPath: /dev/zero}, {path: /dev/gpu1, hostPath: /dev/zero}]}}
`

func TestCDIDevices(t *testing.T) {
	settings, driver := enginetest.Config(t), filepath.Join(t.TempDir(), "driver")
	settings.CDIDirs = []string{t.TempDir()}
	e := enginetest.StartWith(t, settings)
	asking := func(r container.DeviceRequest) container.CreateRequest {
		return container.CreateRequest{Config: shell(""), HostConfig: &container.HostConfig{NetworkMode: "none", Resources: container.Resources{DeviceRequests: []container.DeviceRequest{r}}}}
	}
	fails := func(r container.DeviceRequest, want string) {
		t.Helper()
		c, err := e.Create("", asking(r))
		if err == nil {
			err = e.Start(c)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", r, err, want)
		}
	}
	gpu := [][]string{{"gpu"}}
	fails(container.DeviceRequest{Count: -1, Capabilities: gpu}, "no CDI specification describes nvidia.com/gpu or amd.com/gpu")

	must(t, os.WriteFile(driver, []byte("lib\n"), 0o644))
	must(t, os.WriteFile(filepath.Join(settings.CDIDirs[0], "gpu.yaml"), fmt.Appendf(nil, gpuSpec, driver), 0o644))
	must(t, os.WriteFile(filepath.Join(settings.CDIDirs[0], "broken.json"), []byte("{"), 0o644))
	for want, r := range map[string]container.DeviceRequest{
		"1 /dev/gpu1 lib":             {Driver: "cdi", DeviceIDs: []string{"nvidia.com/gpu=1"}},
		"0 /dev/gpu0 lib":             {Count: 1, Capabilities: gpu},
		"all /dev/gpu0 /dev/gpu1 lib": {Driver: "nvidia", Count: -1, Capabilities: gpu},
	} {
		if got := output(t, e, "echo $GPU /dev/gpu*; cat /driver", asking(r)); got != want {
			t.Errorf("%+v: %q, want %q", r, got, want)
		}
	}
	fails(container.DeviceRequest{DeviceIDs: []string{"7"}, Capabilities: gpu}, "nvidia.com/gpu=7")
	fails(container.DeviceRequest{Driver: "cdi", DeviceIDs: []string{"other.example/a=b"}}, "broken.json")
	fails(container.DeviceRequest{Driver: "cdi", DeviceIDs: []string{"gpu"}}, "invalid CDI device")
	if names, warnings := e.CDIDevices(); !slices.Contains(names, "nvidia.com/gpu=all") || len(warnings) != 1 {
		t.Errorf("devices %q, warnings %q", names, warnings)
	}
}

func TestFileCapabilitiesWithoutNewPrivileges(t *testing.T) {
	e := enginetest.Start(t)
	dir := t.TempDir()
	prepare := exec.Command("/bin/sh", "-ec", "chmod 755 .; cp /bin/busybox grep; /sbin/setcap cap_net_bind_service=ep grep")
	prepare.Dir = dir
	if out, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for program, want := range map[string]string{"/opt/grep": "0000000000000400", "/opt/../bin/busybox grep": "0000000000000000"} {
		_, got, _ := run(t, e, container.CreateRequest{
			Config:     &container.Config{Image: "busybox", User: "me", Cmd: strings.Fields(program + " CapPrm /proc/self/status")},
			HostConfig: &container.HostConfig{Binds: []string{dir + ":/opt"}, SecurityOpt: []string{"no-new-privileges"}},
		})
		if got != "CapPrm:\t"+want+"\n" {
			t.Errorf("%s: %q, want %s", program, got, want)
		}
	}
}

func TestExposedRange(t *testing.T) {
	config, _ := engine.Merge(&container.Config{}, v1.Config{ExposedPorts: map[string]struct{}{"80": {}, "7000-7002/udp": {}, "65535/tcp": {}}})
	if got := fmt.Sprint(config.ExposedPorts); len(config.ExposedPorts) != 5 || !strings.Contains(got, "7001") {
		t.Errorf("exposed: %s", got)
	}
}
