package runtime

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/corebox-os/corebox/pkg/box/spec"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// lookAround prints the mounts without their numbers, the devices, and what the filter allows.
const lookAround = `cut -d' ' -f4- /proc/self/mountinfo | sed -E 's/(shared|master):[0-9]+/\1/g' | grep -v /cgroup/unified | sort -k2
stat -c '%N %A %u:%g %t:%T' /dev/* /etc/* /new /new/*; ls /sys/class/net /dev/mqueue; unshare -U true`

// TestMounts looks at what containers see, and which images are refused.
func TestMounts(t *testing.T) {
	need.Long(t)
	need.Root(t)
	folder := t.TempDir()
	bind := func(source, place string, options ...string) specs.Mount {
		return specs.Mount{Type: "bind", Source: source, Destination: place, Options: append(options, "rbind")}
	}
	hosts := bind("/etc/passwd", "/etc/hosts", "rprivate")
	for _, test := range []struct {
		name   string
		host   container.HostConfig
		mounts []specs.Mount
		image  string // changes it
		want   string
	}{
		{name: "usual", mounts: []specs.Mount{hosts}, want: "Operation not permitted"},
		{name: "volumes", mounts: []specs.Mount{bind(folder, "/new/a", "rro"), bind("/sys/fs", "/new/b", "rslave"), bind(folder, "/dev/shm")}, want: " /new/a ro,"},
		{name: "read-only, with a device", want: "/dev/more crw-rw-rw- 0:0 1:5", host: container.HostConfig{ReadonlyRootfs: true, Resources: container.Resources{
			Devices: []container.DeviceMapping{{PathOnHost: "/dev/zero", PathInContainer: "/dev/more", CgroupPermissions: "r"}},
		}}},
		{name: "with options", mounts: []specs.Mount{bind(folder, "/new", "noexec"), hosts}, want: " /new rw,noexec"},
		{name: "in a volume", mounts: []specs.Mount{bind(folder, "/etc"), hosts}, want: " /etc/hosts "},
		{name: "a link out of the image", mounts: []specs.Mount{hosts}, image: "ln -s ../../../../../new etc", want: " /new/hosts "},
		{name: "a link into /proc", mounts: []specs.Mount{hosts}, image: "mkdir etc; ln -s /proc/sysrq-trigger etc/hosts", want: "error mounting"},
		{name: "a link for /sys", image: "ln -s bin sys", want: "ordinary directory"},
	} {
		t.Run(test.name, func(t *testing.T) {
			bundle := t.TempDir()
			t.Chdir(bundle)
			s, err := spec.Make(spec.Input{
				Config: &container.Config{}, Host: &test.host, Args: []string{"/bin/sh", "-c", lookAround}, Rootfs: bundle + "/root", Mounts: test.mounts,
				Cgroup: fmt.Sprint("/mounts-", os.Getpid()), CgroupV2: cgroups.IsCgroup2UnifiedMode(), Allowed: spec.DefaultCapabilities(),
			})
			if err != nil {
				t.Fatal(err)
			}
			if got := seen(t, s, test.image); !strings.Contains(got, test.want) {
				t.Errorf("want %q in:\n%s", test.want, got)
			}
		})
	}
}

// seen runs a container in a new root folder, and returns what it prints, or why it does not start.
func seen(t *testing.T, s *specs.Spec, image string) string {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", "rm -rf root; mkdir -p root/bin; cd root; cp /bin/busybox bin/sh; "+image).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	bundle := filepath.Dir(s.Root.Path)
	r := Runtime{Root: bundle + "/state"}
	text, err := json.Marshal(s)
	out, failed := os.Create("out")
	if err := cmp.Or(err, failed, os.WriteFile(specFile, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = out.Close() }()
	if _, err := r.Run("test", Launch{Bundle: bundle, Streams: []*os.File{out, out, out}}); err != nil {
		return err.Error()
	}
	printed, err := os.ReadFile("out")
	if err != nil || !strings.Contains(string(printed), " /dev/pts ") {
		t.Fatalf("it printed %q, %v", printed, err)
	}
	return string(printed)
}
